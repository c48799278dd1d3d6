//! How much memory a cast takes while it waits for its turn.

use std::future::pending;
use std::sync::{Arc, mpsc};

use tokio::runtime::Builder;
use trunkline_etf::{Reference, Term, atom, term};
use trunkline_node::Queue;
use trunkline_proto::control::Control;

use crate::allocator::bytes_in_use;
use crate::alone;
use crate::support::node;
use crate::support::peer::{Conn, peer, pid, told};

const BATCH: u32 = 100;
const CASTS: u32 = 200 * BATCH;

#[test]
fn small_waiting_cast_takes_under_500_bytes() {
    alone(Builder::new_multi_thread(), async {
        let service = node("me@127.0.0.1").await;
        let queues = [(1, Arc::new(Queue::new(1, true)))].into();
        service.export_queued("work", "job", queues, async |_, _, _turn| pending().await);

        let (report, reported) = mpsc::channel();
        let sender = peer(move |wire| {
            let mut conn = Conn::new(wire.connect().unwrap());
            // The first batch allocates the buffers of the connection.
            cast_batch(&mut conn);
            let before = bytes_in_use();
            (0..CASTS / BATCH).for_each(|_| cast_batch(&mut conn));
            report.send(bytes_in_use() - before).unwrap();
        });
        service.connect(&sender).await.unwrap();

        let each = told(reported).await / CASTS as usize;
        println!("a waiting cast takes {each} bytes");
        assert!((100..500).contains(&each), "{each} bytes");
    });
}

/// Sends what `erpc:cast/4` sends, and reads the answers.
fn cast_batch(conn: &mut Conn) {
    for number in 0..BATCH {
        let request = Control::SpawnRequest {
            request: Reference::new(atom!("app@127.0.0.1"), 7, &[number, 0, 0]).unwrap(),
            from: pid(1),
            group_leader: pid(2),
            module: atom!("erpc"),
            function: atom!("execute_cast"),
            arity: 3,
            options: Term::nil(),
            token: None,
        };
        conn.push(&request, Some(&term!([work, job, [(number)]])));
    }
    conn.flush();

    let signals = std::iter::from_fn(|| conn.next());
    let answers = signals.filter(|signal| matches!(signal.control, Control::SpawnReply { .. }));
    assert_eq!(answers.take(BATCH as usize).count(), BATCH as usize);
}
