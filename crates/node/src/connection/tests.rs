use std::net::Ipv4Addr;
use std::pin::pin;
use std::task::{Context, Wake, Waker};

use tokio::time::timeout;
use trunkline_etf::{Pid, Term, atom};
use trunkline_proto::control::Control;
use trunkline_proto::{Cookie, Creation};

use super::*;
use crate::{Message, Node, NodeEvent, NodeType, Target};

const SOON: Duration = Duration::from_secs(60);

async fn node(name: &str) -> Node {
    let node = Node::builder(name.parse().unwrap()).epmd(None);
    let node = node.cookie(Cookie::new("monster").unwrap());
    let node = node.listen([Ipv4Addr::LOCALHOST.into()], 0);
    node.follow_tick_time(false).start().await.unwrap()
}

/// Returns two connected nodes, and the connection as the first node has it.
async fn pair() -> (Node, Node, Arc<Connection>) {
    let (one, two) = (node("one@127.0.0.1").await, node("two@127.0.0.1").await);
    let there = Target::new(two.name().clone()).on_port(two.port().unwrap());
    one.connect(&there).await.unwrap();
    let connection = one.router.connection(&atom!("two@127.0.0.1")).unwrap();
    (one, two, connection)
}

async fn until(what: &str, is: impl Fn() -> bool) {
    let begun = Instant::now();
    while !is() {
        assert!(begun.elapsed() < SOON, "{what}");
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

struct Panics;

impl Wake for Panics {
    fn wake(self: Arc<Self>) {
        panic!("a waker of the program");
    }
}

#[tokio::test]
async fn a_receiver_that_panics_ends_the_connection_in_order() {
    let (one, two, _) = pair().await;
    let mut events = two.monitor_nodes_of(NodeType::All);
    let sender = one.process();
    let mut watcher = two.process();
    let mut victim = two.process();
    let monitor = watcher.monitor(&sender.pid());

    let to = victim.pid();
    let waker = Waker::from(Arc::new(Panics));
    let mut received = pin!(victim.recv());
    assert!(
        received
            .as_mut()
            .poll(&mut Context::from_waker(&waker))
            .is_pending()
    );

    sender.send(&to, Term::nil()).await.unwrap();
    let lost = timeout(SOON, watcher.recv()).await.expect("it is told");
    assert!(
        matches!(lost, Some(Message::Down { ref reference, .. }) if *reference == monitor),
        "{lost:?}"
    );
    let down = timeout(SOON, events.next()).await.expect("it is told");
    assert!(
        matches!(down, Some(NodeEvent::Down { ref reason, .. }) if *reason == DownReason::Panicked),
        "{down:?}"
    );

    // The panic has left no lock held, so the nodes can connect again.
    let there = Target::new(two.name().clone()).on_port(two.port().unwrap());
    until("the other end is lost too", || one.connected().is_empty()).await;
    one.connect(&there).await.unwrap();
}

/// A pending call may keep the `Arc` of a connection that has ended.
#[tokio::test]
async fn a_connection_that_ended_keeps_no_messages() {
    let (one, two, connection) = pair().await;
    let process = one.process();
    let much = Term::binary(vec![0; 64 << 20]);
    let nobody = atom!("nobody");
    process.send((&nobody, two.name()), much).await.unwrap();
    assert!(connection.unsent() > 64 << 20);
    one.disconnect(two.name());
    until("they are kept", || connection.queue.lock().out.is_empty()).await;
    assert!(connection.unsent() > 0, "it is known that they never left");
}

/// One process sends large messages. Then another one sends small messages between their fragments.
#[cfg(target_os = "linux")]
#[tokio::test]
async fn little_waits_in_the_system_while_small_messages_go_between_fragments() {
    use trunkline_etf::term;

    let (one, two, connection) = pair().await;
    let mut receiver = two.process();
    let to = receiver.pid();
    tokio::spawn(async move { while receiver.recv().await.is_some() {} });
    let bulk = one.process();
    let small = one.process();
    let large = Term::binary(vec![7; 8 << 20]);
    let near = crate::socket::UNSENT;
    let own = 0;
    let begun = Instant::now();
    let late = || begun.elapsed() > 2 * SOON;
    small.send(&to, term!(first)).await.unwrap();
    assert_eq!(connection.output.unsent_limit(), Some(near));
    while connection.output.unsent_limit() != Some(own) {
        assert!(!late(), "large messages are alone");
        bulk.send(&to, &large).await.unwrap();
    }
    while connection.output.unsent_limit() != Some(near) {
        assert!(!late(), "another process sends small ones");
        bulk.send(&to, &large).await.unwrap();
        small.send(&to, term!(between)).await.unwrap();
    }
}

#[tokio::test]
async fn what_waits_is_not_shown() {
    let info = Connected {
        me: "me@h".parse().unwrap(),
        my_creation: Creation(1),
        peer: "peer@h".parse().unwrap(),
        peer_flags: Flags::hidden_default(),
        flags: Flags::hidden_default(),
        creation: Creation(1),
    };
    let settings = Settings {
        tick_time: SOON,
        tick_intensity: 4,
        sending: Sending::default(),
        messages: MessageLimits::default(),
    };

    let listener = tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
        .await
        .unwrap();
    let stream = tokio::net::TcpStream::connect(listener.local_addr().unwrap()).await;
    let socket = (stream.unwrap().into(), BytesMut::from("a word"));
    let connection = Connection::new(info, 1, socket, settings, &Budget::new(1 << 20));

    let from = Pid {
        node: atom!("me@h"),
        id: 2,
        serial: 0,
        creation: 1,
    };
    let to = atom!("logger");
    let token = None;
    let control = Control::RegSend { from, to, token };
    let word = Term::from("a word for one process");
    connection.force(None, &control, Some(&word)).unwrap();

    // The peer chooses its tick time, so a deadline may be out of the clock's range.
    let never = trunkline_proto::Instant::at(Duration::MAX);
    assert_eq!(connection.moment(never), None);

    let shown = format!("{connection:?}");
    assert!(
        shown.contains("peer@h") && shown.contains("unsent"),
        "{shown}"
    );
    assert!(
        !shown.contains("word") && !shown.contains("logger"),
        "{shown}"
    );
}
