//! The programs of `crates/trunkline/examples` do what their comments say.

use std::process::Command;

use rustix::process::Signal;
use tempfile::TempDir;
use trunkline_interop::process::Process;
use trunkline_interop::{wait, workspace};

use crate::rust_api::{App, COOKIE, LIMIT};

pub(crate) struct Example {
    pub(crate) process: Process,
    _dir: TempDir,
}

impl Example {
    fn start(app: &App, name: &str, argument: &str) -> Self {
        let mut command = Command::new(workspace::example(name));
        command.arg(argument);
        Self::run(app, command)
    }

    pub(crate) fn run(app: &App, mut command: Command) -> Self {
        command.env("RELEASE_COOKIE", COOKIE);
        command.env("ERL_EPMD_PORT", app.epmd.port.to_string());
        let dir = trunkline_interop::folder::new("example-").unwrap();
        let process = Process::start(command, dir.path().join("log")).unwrap();
        Self { process, _dir: dir }
    }

    fn prints(&self, text: &str) {
        let printed = wait::within(LIMIT, || self.process.output().find(text));
        assert!(printed.is_some(), "{text}: {}", self.process.output());
    }

    pub(crate) fn succeeds(mut self) {
        let status = self.process.wait(LIMIT);
        assert!(status.success(), "{status}: {}", self.process.output());
    }
}

#[test]
fn hello_is_called_and_stopped_by_elixir() {
    let app = App::start();
    let hello = Example::start(&app, "hello", "");
    app.until(":rpc.call(rust, Calc, :add, [1, 2]) == 3");
    app.until(":rpc.call(rust, :init, :stop, []) == :ok");
    hello.succeeds();
}

#[test]
fn worker_is_called_and_client_calls() {
    let app = App::start();
    let worker = Example::start(&app, "worker", "");
    app.until(
        r#"count = fn -> Counter.call({:words, :"worker@127.0.0.1"}, {:count, "to be or not to be"}) end
        Counter.failure(count) == {:no_failure, %{words: 6, distinct: 4}}"#,
    );
    let client = Example::start(&app, "client", app.name.as_str());
    client.prints("Ok(2)\nErr(SoldOut)\n");
    client.succeeds();
    worker.process.signal(Signal::TERM);
    worker.succeeds();
}

#[test]
fn fleet_of_five_forms_one_group() {
    let app = App::start();
    app.run("{:ok, _} = :pg.start(:fleet)");
    let fleet = ["1", "2", "3", "4", "5"].map(|number| Example::start(&app, "fleet", number));
    fleet.iter().for_each(|node| node.prints("connected to"));
    app.until(
        "ask = fn -> for pid <- :pg.get_members(:fleet, :squares), do: Counter.call(pid, 7) end
        Counter.failure(ask) == {:no_failure, [49, 49, 49, 49, 49]}",
    );
}

#[test]
fn bridge_turns_orders_into_invoices() {
    let app = App::start();
    let bridge = Example::start(&app, "bridge", app.name.as_str());
    // Repeats the order until the bridge has joined the group.
    app.until(
        r#"Pool.broadcast(Shop.PubSub.Adapter, "orders", %{item: "apples", count: 3})
        invoice = %{__struct__: Shop.Invoice, item: "apples", cents: 120}
        {:forward_to_local, "invoices", invoice, Phoenix.PubSub} in Pool.received(Shop.PubSub.Adapter)"#,
    );
    app.run(r#"Pool.broadcast(Shop.PubSub.Adapter, "orders", %{item: "pears", count: 1})"#);
    bridge.prints("(ArgumentError) no price for pears");
}

/// Phoenix 1.8 sends these terms for `Endpoint.broadcast/3`, with phoenix_pubsub 2.1 and 2.2.
#[test]
fn push_sends_what_an_endpoint_sends() {
    let app = App::start();
    let push = Example::start(&app, "push", app.name.as_str());
    app.until("Pool.members(Shop.PubSub.Adapter) != []");
    app.run(
        r#"[worker] = Pool.members(Shop.PubSub.Adapter)
        for {event, item, count} <- [{"placed", "apples", 3}, {"placed", nil, 1}, {"viewed", "apples", 9}, {"placed", "apples", 2}] do
          message = %{__struct__: Phoenix.Socket.Broadcast, topic: "orders", event: event, payload: %{item: item, count: count}}
          send(worker, {:forward_to_local, "orders", message, Phoenix.Channel.Server})
        end"#,
    );
    app.until("length(Pool.received(Shop.PubSub.Adapter)) >= 2");
    app.run(
        r#"sent = for total <- [3, 5] do
          message = %{__struct__: Phoenix.Socket.Broadcast, topic: "shop:sales", event: "sold", payload: %{item: "apples", total: total}}
          {:forward_to_local, "shop:sales", message, Phoenix.Channel.Server}
        end
        ^sent = Pool.received(Shop.PubSub.Adapter)"#,
    );
    push.prints("payload.item: expected a binary, got nil");
    push.process.signal(Signal::TERM);
    push.succeeds();
}

#[test]
fn examples_are_short_and_the_readme_shows_hello() {
    let folder = workspace::root().join("crates/trunkline");
    let read = |path: &str| std::fs::read_to_string(folder.join(path)).unwrap();
    let lines = |name| read(&format!("examples/{name}.rs")).lines().count();
    for name in ["worker", "client", "fleet", "bridge"] {
        assert!(lines(name) < 60, "{name}");
    }
    assert!(lines("interest") < 80 && lines("push") < 80);
    let hello = read("examples/hello.rs");
    assert!(read("README.md").contains(hello.split_once("\n\n").unwrap().1));
}
