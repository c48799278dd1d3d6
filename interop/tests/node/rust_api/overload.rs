//! What Elixir's callers see of a service that has too many calls.

use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

use tokio::sync::Semaphore;
use trunkline_interop::wait;

use crate::rust_api::{App, LIMIT};

pub(crate) async fn waiting_calls_are_dropped_or_refused(app: &App) {
    let node = app.builder("busy").start().await.unwrap();
    let ((gate, closed), begun) = (mpsc::channel::<()>(), Arc::<Mutex<Vec<_>>>::default());
    let (closed, log) = (Mutex::new(closed), Arc::clone(&begun));
    node.export_blocking("Elixir.Busy", "job", 1, move |number: u64| {
        log.lock().unwrap().push(number);
        closed.lock().unwrap().recv().ok();
    });
    node.max_waiting("Elixir.Busy", "job", 1);
    node.connect(&app.name).await.unwrap();
    let busy = r#"busy = :"busy@127.0.0.1""#;
    // The only place is free again after a time-out, and after the caller's end.
    app.run(&format!(
        "{busy}
        call = fn number, limit -> Counter.failure(fn -> :erpc.call(busy, Busy, :job, [number], limit) end) end
        retry = fn retry, number -> with {{:erpc, :system_limit}} <- call.(number, 200), do: retry.(retry, number) end
        {{:erpc, :timeout}} = call.(1, 200)
        for number <- 2..3, do: {{:erpc, :timeout}} = retry.(retry, number)
        Task.await(Task.async(fn -> :erpc.send_request(busy, Busy, :job, [4]) end), :infinity)
        {{:erpc, :timeout}} = retry.(retry, 5)
        :erpc.cast(busy, Busy, :job, [6])

        keep = fn keep, parent ->
          request = :erpc.send_request(busy, Busy, :job, [7])
          :erpc.call(busy, :erlang, :node, [])
          with {{:no_failure, :no_response}} <- Counter.failure(fn -> :erpc.wait_response(request, 0) end) do
            send(parent, :waits)
            :persistent_term.put(:busy, Counter.failure(fn -> :erpc.receive_response(request) end))
          else
            {{:erpc, :system_limit}} -> keep.(keep, parent)
          end
        end
        parent = self()
        spawn(fn -> keep.(keep, parent) end)
        receive do: (:waits -> :ok)
        {{:erpc, :system_limit}} = call.(8, :infinity)
        {{:badrpc, {{:EXIT, :system_limit}}}} = :rpc.block_call(busy, Busy, :job, [9])"
    ));
    let stopping = node.clone();
    let stop = tokio::spawn(async move { stopping.shutdown(Duration::from_secs(2)).await });
    app.until(":persistent_term.get(:busy, nil) == {:erpc, :shutdown}");
    assert_eq!(*begun.lock().unwrap(), [1]);
    drop(gate);
    stop.await.unwrap();
}

pub(crate) async fn burst_of_casts_runs_whole(app: &App) {
    let node = app.builder("burst").start().await.unwrap();
    let (gate, ran) = (Arc::new(Semaphore::new(0)), Arc::new(AtomicUsize::new(0)));
    let (closed, count) = (Arc::clone(&gate), Arc::clone(&ran));
    node.export("test", "count", move |()| {
        let (closed, count) = (Arc::clone(&closed), Arc::clone(&count));
        async move {
            closed.acquire().await.ok();
            count.fetch_add(1, SeqCst)
        }
    });
    node.connect(&app.name).await.unwrap();
    // Three times `max_calls`, which casts ignore. None can end before the last has arrived.
    app.run(
        r#"burst = :"burst@127.0.0.1"
        for _ <- 1..30_000, do: :erpc.cast(burst, :test, :count, [])
        ^burst = :erpc.call(burst, :erlang, :node, [])"#,
    );
    gate.close();
    wait::until("all casts", LIMIT, || {
        (ran.load(SeqCst) == 30_000).then_some(())
    });
    node.shutdown(LIMIT).await;
}
