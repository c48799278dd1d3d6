//! Errors say what went wrong.

use trunkline::{Error, Node, Term, Topology, atom, term};
use trunkline_interop::wait;

use crate::rust_api::{App, LIMIT};

#[track_caller]
fn says<T: std::fmt::Debug>(result: Result<T, Error>, part: &str) {
    let text = result.unwrap_err().to_string();
    assert!(text.contains(part), "{text}");
}

pub(crate) async fn exceptions_are_text(app: &App, node: &Node) {
    let erpc =
        |module, function, args: Term| node.erpc::<u32>(&app.name, module, function, args, LIMIT);
    let price = |args| erpc("Elixir.Shop", "price!", args);
    assert_eq!(price(term!(["apples"])).await.unwrap(), 40);
    let escaped = r"(ArgumentError) no price for a\nb · in Shop.price!/1";
    says(price(term!(["a\nb"])).await, escaped);
    says(
        price(term!([1, 2])).await,
        "function Shop.price!/2 is undefined",
    );
    says(price(term!("apples")).await, "a tuple");
    let missing = erpc("Elixir.Keyword", "fetch!", term!([[], size]));
    says(missing.await, "(KeyError) key: :size");
    says(erpc("erlang", "throw", term!([up])).await, "threw :up");
    says(
        erpc("erlang", "node", term!([])).await,
        "expected an integer",
    );

    app.run("{:ok, _} = GenServer.start(Counter, 0, name: :crasher)");
    let crash = || node.call::<Term>((atom!("crasher"), &app.name), term!(crash), LIMIT);
    says(
        crash().await,
        "(RuntimeError) boom · in Counter.handle_call/3",
    );
    says(crash().await, "no process :crasher on app@127.0.0.1");
}

pub(crate) async fn peer_shows_the_log_of_an_erpc_but_not_of_our_own_calls(app: &App, node: &Node) {
    app.run("{:ok, _} = Application.ensure_all_started(:logger)");
    let name @ [module, function] = ["Elixir.Shop", "complain"];
    let args = vec![term!("by the agent")];
    let own = node
        .core()
        .erpc_without_output(&app.name, name, args, LIMIT, vec![]);
    own.await.unwrap();
    let call = node.erpc::<bool>(&app.name, module, function, ("by a user",), LIMIT);
    call.await.unwrap();

    for what in ["printed", "logged", "crashed"] {
        let line = format!("{what} by a user");
        wait::until(&line, LIMIT, || app.otp.output().find(&line));
    }
    let output = app.otp.output();
    // Elixir 1.14 also shows the events of a process whose group leader is on another node.
    let hidden = match app.run(r#"Version.match?(System.version(), ">= 1.15.0")"#) == "true" {
        true => "by the agent",
        false => "printed by the agent",
    };
    assert!(!output.contains(hidden), "{output}");
}

pub(crate) fn exports_check_their_arguments(app: &App, node: &Node) {
    node.export("calc", "zero", async |()| 0);
    node.export("calc", "sum", async |(all,): (Vec<u32>,)| {
        all.iter().sum::<u32>()
    });
    node.export("calc", "sum", async |(a, b): (u32, u32)| a + b);
    app.run(
        r#"0 = :erpc.call(rust, :calc, :zero, [])
        6 = :rpc.call(rust, :calc, :sum, [[1, 2, 3]])
        3 = :erpc.call(rust, :calc, :sum, [1, 2])
        {:exception, :undef, _} = Counter.failure(fn -> :erpc.call(rust, :calc, :sum, []) end)
        {:exception, {:badarg, text}, _} = Counter.failure(fn -> :erpc.call(rust, :calc, :sum, [1, :a]) end)
        true = text =~ "expected an integer""#,
    );
}

pub(crate) async fn wrong_cookie_is_named(app: &App) {
    let mut nodes = Vec::new();
    // A node for each attempt: OTP may still hold the last handshake of a name.
    for name in ["calls", "sends", "applies", "joins"] {
        nodes.push(app.builder(name).cookie("wrong").start().await.unwrap());
    }
    let (to, code) = ((&atom!("any"), &app.name), "(cookie_mismatch)");
    says(nodes[0].call::<Term>(to, 1, LIMIT).await, code);
    says(nodes[1].send(to, 1).await, code);
    let applied = nodes[2].erpc::<Term>(&app.name, "erlang", "node", (), LIMIT);
    says(applied.await, code);
    nodes[3].join(Topology::nodes([&app.name])).await.unwrap();
    let wait = || nodes[3].wait_for_nodes(1, std::time::Duration::from_millis(20));
    let named = async { while !wait().await.unwrap_err().to_string().contains(code) {} };
    tokio::time::timeout(LIMIT, named).await.unwrap();
}
