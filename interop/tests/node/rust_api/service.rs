//! The example `interest` as a service, and the guide's module `Failover`.

use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

use rustix::process::Signal;
use trunkline::atom;
use trunkline_interop::workspace;

use crate::rust_api::App;
use crate::rust_api::examples::Example;

fn start_app() -> App {
    let app = App::start();
    let page = include_str!("../../../../docs/guides/rust.md");
    let failover = &page[page.find("defmodule Failover").unwrap()..];
    app.run(failover.split_once("```").unwrap().0);
    app.run("{:ok, _} = :pg.start(:services)");
    app
}

fn start_service(app: &App, name: &str) -> Example {
    let mut command = Command::new(workspace::example("interest"));
    command.env("RELEASE_NODE", name);
    let service = Example::run(app, command);
    app.until(&format!(
        r#"Node.connect(:"{name}") and :"{name}" in Bank.nodes()"#
    ));
    service
}

#[test]
fn service_takes_a_struct_with_date_decimal_and_options_and_answers_with_one() {
    let app = start_app();
    app.run(include_str!("service.exs"));
    let _service = start_service(&app, "rust@127.0.0.1");
    app.run(
        r#"deposit = Bank.deposit(basis_points: 500)
        payout = %Payout{number: 1, amount: Bank.cents(10_513), on: ~D[2027-01-01]}
        {:no_failure, {:ok, ^payout}} = Bank.payout(rust, deposit)
        {:no_failure, {:error, "the amount is too large"}} = Bank.payout(rust, Bank.deposit(basis_points: 9000, days: 90_000))

        {:exception, {:badarg, text}, _} = Bank.payout(rust, Bank.deposit(basis_points: 1, dys: 1))
        "options: unknown field `dys`" <> _ = text
        {:exception, {:badarg, text}, _} = Bank.payout(rust, %{deposit | on: DateTime.utc_now()})
        "on: expected the struct Elixir.Date, got the struct Elixir.DateTime" = text"#,
    );
}

#[test]
fn rolling_restart_at_twice_the_capacity_leaves_no_unknown_outcome_and_stalls_no_link() {
    let (app, names) = (start_app(), ["one@127.0.0.1", "two@127.0.0.1"]);
    app.run(include_str!("service.exs"));
    let services = names.map(|name| start_service(&app, name));
    app.run("Load.start()");
    let overloaded = |instances: usize| {
        app.until(&format!("Load.instances() == {instances}"));
        let refused = app.run("Load.refused()");
        app.until(&format!("Load.refused() >= {refused} + 10"));
    };
    overloaded(2);
    let mut restarted = Vec::new();
    for (name, service) in names.into_iter().zip(services) {
        service.process.signal(Signal::TERM);
        service.succeeds();
        restarted.push(start_service(&app, name));
        overloaded(2 + restarted.len());
    }
    app.run("Load.stop()");
    app.until("Load.done?()");
    assert_eq!(app.run("Load.unknown()"), "[]");
    // On a stalled link other traffic would wait as long as the calls do.
    app.run(
        "{other, call} = {Load.percentile(:other, 90), Load.percentile(:answered, 50)}
        {true, _, _} = {other < call, other, call}",
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn failover_spreads_calls_and_retries_after_system_limit_but_not_after_noconnection() {
    let (app, cuts) = (start_app(), Arc::new(AtomicUsize::new(0)));
    let mut nodes = Vec::new();
    for (name, max_calls) in [("one", 100), ("two", 100), ("full", 1)] {
        let node = app.builder(name).max_calls(max_calls);
        let node = node.start().await.unwrap();
        let (core, peer, cuts) = (node.core().clone(), app.name.clone(), cuts.clone());
        node.export("test", "name", move |()| async move { name });
        node.export("test", "hold", |()| std::future::pending::<()>());
        node.export("test", "cut", move |()| {
            cuts.fetch_add(1, SeqCst);
            core.disconnect(&peer);
            std::future::pending::<()>()
        });
        let member = node.process();
        let group = node.pg("services");
        group.join(atom!("test"), &member.pid()).unwrap();
        node.connect(&app.name).await.unwrap();
        nodes.push((node, member));
    }
    app.until("length(:pg.get_members(:services, :test)) == 3");
    app.run(
        r#":erpc.send_request(:"full@127.0.0.1", :test, :hold, [])
        {:erpc, :system_limit} = Counter.failure(fn -> :erpc.call(:"full@127.0.0.1", :test, :name, []) end)
        names = for _ <- 1..60, uniq: true, do: Failover.call(:test, :test, :name, [], 60_000)
        ["one", "two"] = Enum.sort(names)
        {:erpc, :noconnection} = Counter.failure(fn -> Failover.call(:test, :test, :cut, [], 60_000) end)"#,
    );
    assert_eq!(cuts.load(SeqCst), 1);
}
