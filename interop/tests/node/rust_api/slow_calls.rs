//! The answer to an `erpc` request leaves with the call's result. While a slow call runs, Elixir's
//! callers must not notice that they lack that answer.

use std::sync::Arc;

use tokio::sync::Semaphore;

use crate::rust_api::{App, LIMIT};

pub(crate) async fn callers_of_a_slow_call_notice_nothing(app: &App) {
    let node = app.builder("slow").start().await.unwrap();
    let gate = Arc::new(Semaphore::new(0));
    let closed = Arc::clone(&gate);
    node.export("Elixir.Slow", "job", move |number: u64| {
        let closed = Arc::clone(&closed);
        async move {
            closed.acquire().await.unwrap().forget();
            number
        }
    });
    node.export("Elixir.Slow", "finish", move |jobs: usize| {
        gate.add_permits(jobs);
        async {}
    });
    node.connect(&app.name).await.unwrap();

    app.run(
        r#"slow = :"slow@127.0.0.1"
        finish = fn jobs -> :erpc.call(slow, Slow, :finish, [jobs]) end
        fails = fn call -> Counter.failure(call) end

        # A call that has timed out leaves no message and no monitor behind.
        before = Process.info(self(), [:monitors, :message_queue_len])
        {:erpc, :timeout} = fails.(fn -> :erpc.call(slow, Slow, :job, [1], 50) end)
        [error: {:erpc, :timeout}] = :erpc.multicall([slow], Slow, :job, [2], 50)
        {:badrpc, :timeout} = :rpc.call(slow, Slow, :job, [3], 50)
        finish.(3)
        finish.(0)
        ^before = Process.info(self(), [:monitors, :message_queue_len])

        request = :erpc.send_request(slow, Slow, :job, [4])
        :no_response = :erpc.wait_response(request, 50)
        finish.(2)
        4 = :erpc.receive_response(request, 60_000)
        [ok: 5] = :erpc.multicall([slow], Slow, :job, [5], 60_000)

        # A plain spawn gets its pid while it runs. The tick that would bring a held answer takes 15 s.
        request = :erlang.spawn_request(slow, Slow, :job, [6], [:monitor])
        pid = receive do: ({:spawn_reply, ^request, :ok, pid} -> pid), after: (10_000 -> :no_pid)
        finish.(1)
        receive do: ({:DOWN, ^request, :process, ^pid, :normal} -> :ok), after: (60_000 -> exit(:no_down))

        request = :erpc.send_request(slow, Slow, :job, [7])
        :no_response = :erpc.wait_response(request, 50)
        true = Node.disconnect(slow)
        {:erpc, :noconnection} = fails.(fn -> :erpc.receive_response(request, 60_000) end)"#,
    );
    node.shutdown(LIMIT / 60).await;
}
