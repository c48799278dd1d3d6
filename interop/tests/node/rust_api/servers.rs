//! Rust servers with Elixir clients.

use std::process::Command;
use std::time::Duration;

use serde::Deserialize;
use trunkline::{Context, GenServer, Message, Node, Reply, Restart, Term, atom};
use trunkline_interop::process::run;

use crate::rust_api::{App, COOKIE, LIMIT};

#[derive(Default)]
struct Counter(i64);

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Add(i64),
    Later,
    Crash,
}

impl GenServer for Counter {
    type Call = Request;
    type Cast = Request;

    async fn call(&mut self, request: Request, cx: &mut Context) -> Reply {
        if matches!(request, Request::Later) {
            tokio::spawn(cx.caller().reply(self.0));
            return Reply::later();
        }
        self.cast(request, cx).await;
        self.0.into()
    }

    async fn cast(&mut self, request: Request, _: &mut Context) {
        match request {
            Request::Add(n) => self.0 += n,
            _ => panic!("boom"),
        }
    }

    async fn info(&mut self, _: Message, _: &mut Context) {
        self.0 += 100;
    }

    fn state(&self) -> Term {
        self.0.into()
    }
}

pub(crate) async fn answers_equal_those_of_a_gen_server(app: &App, node: &Node) {
    node.start_server("counter", Counter(0)).await.unwrap();
    app.run("{:ok, _} = GenServer.start(Counter, 0, name: :counter)");
    let expected = app.run("Counter.transcript({:counter, node()})");
    assert!(expected.starts_with("[1,ok,hello,111,111,"), "{expected}");
    assert_eq!(app.run("Counter.transcript({:counter, rust})"), expected);
}

pub(crate) async fn funs_and_bad_requests_get_errors(app: &App, node: &Node) {
    node.start_server("strict", Counter(7)).await.unwrap();
    app.run(
        r#"server = {:strict, rust}
        {:callback_failed, _, {:error, {:notsup, "a Rust server cannot run a fun"}}} =
          Counter.failure(fn -> :sys.replace_state(server, & &1, :infinity) end)
        {:error, {:bad_request, text}} = Counter.call(server, {:add, "one"})
        true = text =~ "expected an integer, got a binary"
        {:error, {:bad_request, _}} = Counter.call(server, fn -> 1 end)
        GenServer.cast(server, :nonsense)
        send(server, {:"$gen_call", :nobody, {:add, 0}})
        7 = Counter.call(server, {:add, 0})"#,
    );
}

pub(crate) async fn supervisor_restarts_up_to_its_limit(app: &App, node: &Node) {
    let restart = Restart::permanent().max_restarts(1, Duration::MAX);
    let supervisor = node.supervise("fragile", restart, Counter::default).await;
    let supervisor = supervisor.unwrap();
    assert!(node.core().register(&atom!("sup"), &supervisor));
    let mut watcher = node.process();
    watcher.monitor(&supervisor);
    let crash = r#"%{active: 1, workers: 1} = Supervisor.count_children({:sup, rust})
        [{:fragile, pid, :worker, _}] = Supervisor.which_children({:sup, rust})
        5 = Counter.call(pid, {:add, 5})
        {{:panic, "boom", _}, _} = Counter.failure(fn -> Counter.call(pid, :crash) end)"#;
    app.run(crash);
    app.until(
        "Counter.failure(fn -> Counter.call({:fragile, rust}, :later) end) == {:no_failure, 0}",
    );
    app.run(crash);
    let down = watcher.recv_timeout(LIMIT).await.unwrap();
    assert!(matches!(down, Message::Down { reason, .. } if reason.is_atom("shutdown")));
    assert_eq!(node.core().whereis(&atom!("fragile")), None);
}

pub(crate) async fn global_name_and_erl_call_reach_a_server(app: &App, node: &Node) {
    let pid = node.start_server("shared", Counter(40)).await.unwrap();
    node.global().register(atom!("shared"), &pid).await.unwrap();
    app.until("is_pid(:global.whereis_name(:shared))");
    app.run("41 = Counter.call({:global, :shared}, {:add, 1})");

    let address = format!("127.0.0.1:{}", node.core().port().unwrap());
    let mut erl_call = Command::new("erl_call");
    erl_call.args(["-address", &address, "-c", COOKIE, "-h", "tool"]);
    erl_call.args([
        "-timeout",
        "90",
        "-a",
        "gen_server call [shared, {add, 1}, infinity]",
    ]);
    assert_eq!(run(&mut erl_call).unwrap(), "42");
}

pub(crate) fn remote_calls_of_global_names_answer_as_on_the_beam(app: &App) {
    app.run("{:ok, _} = GenServer.start(Counter, 7, name: {:global, {:on, \"beam\"}})");
    let transcript = |node| {
        app.run(&format!(
            r#"for name <- [:shared, {{:on, "beam"}}, :missing] do
              calls = for module <- [:gen_server, GenServer], server <- [{{:global, name}}, {{:via, :global, name}}],
                do: hd(:erpc.multicall([{node}], module, :call, [server, {{:add, 0}}], 90_000))
              {{:erpc.call({node}, :global, :whereis_name, [name]), calls}}
            end"#
        ))
    };
    let expected = transcript("node()");
    for part in ["[{ok,42},{ok,42}", "[{ok,7},{ok,7}", "noproc"] {
        assert!(expected.contains(part), "{expected}");
    }
    assert_eq!(transcript("rust"), expected);
}

/// Elixir has the name first. The Rust server follows, and looks like a `GenServer` under it.
pub(crate) async fn singleton_follows_one_of_elixir(app: &App, node: &Node) {
    app.run("{:ok, _} = GenServer.start(Counter, 0, name: {:global, :single})");
    let singleton = node.singleton("single", Restart::transient(), Counter::default);
    singleton.await.unwrap();
    app.run("true = node(:global.whereis_name(:single)) == node()");

    app.run(":ok = GenServer.stop({:global, :single})");
    app.until("pid = :global.whereis_name(:single); is_pid(pid) and node(pid) == rust");
    app.run(
        r#"server = {:global, :single}
        GenServer.cast(server, {:add, 10})
        :global.send(:single, :hello)
        111 = Counter.call(server, {:add, 1})
        111 = :sys.get_state(server, :infinity)
        monitor = Process.monitor(:global.whereis_name(:single))
        :ok = GenServer.stop(server, {:shutdown, :done})
        {:shutdown, :done} = receive(do: ({:DOWN, ^monitor, _, _, reason} -> reason))"#,
    );
}
