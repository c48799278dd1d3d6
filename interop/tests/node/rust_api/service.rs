//! The example `interest` as a service: its types, and a rolling restart of two of them.

use rustix::process::Signal;
use trunkline_interop::otp::Release;

use crate::rust_api::App;
use crate::rust_api::examples::Example;

/// `Decimal` has the shape of the library's struct.
const MODULES: &str = r#"
defmodule Decimal, do: defstruct([:sign, :coef, :exp])
defmodule Deposit, do: defstruct([:amount, :on, :options])
defmodule Payout, do: defstruct([:amount, :on])

defmodule Bank do
  def cents(count), do: %Decimal{sign: 1, coef: count, exp: -2}
  def deposit(options), do: %Deposit{amount: cents(10_000), on: ~D[2026-01-01], options: options}
  def payout(node, deposit), do: Counter.failure(fn -> :erpc.call(node, Interest, :payout, [deposit]) end)
  def up?(node), do: match?({:no_failure, _}, payout(node, deposit(basis_points: 1)))

  # Calls until it is told to stop. Any failure ends it.
  def load(nodes, count) do
    {:ok, %Payout{}} = Failover.call(Enum.shuffle(nodes), Interest, :payout, [deposit(basis_points: 1)])

    receive do
      {:stop, from} -> send(from, {:calls, count + 1})
    after
      5 -> load(nodes, count + 1)
    end
  end

  # Returns when the node has accepted three long calls.
  def start_long_calls(node) do
    parent = self()
    Process.register(spawn(fn -> long_calls(node, parent) end), :"long #{node}")
    receive do: (^node -> :ok)
  end

  # How many of the long calls were unanswered when the node began to stop, and their results.
  def results(node) do
    send(:"long #{node}", {:results, self()})
    receive do: ({:results, running, results} -> {running, results})
  end

  defp long_calls(node, parent) do
    deposit = deposit(basis_points: 1, days: 400_000)
    requests = for _ <- 1..3, do: :erpc.send_request(node, Interest, :payout, [deposit])
    send(parent, :erpc.call(node, :erlang, :node, []))
    wait_for_refusal(node)
    {:messages, messages} = Process.info(self(), :messages)
    running = 3 - Enum.count(messages, &(elem(&1, 0) == :DOWN))
    results = for request <- requests, do: Counter.failure(fn -> :erpc.receive_response(request) end)
    receive do: ({:results, from} -> send(from, {:results, running, results}))
  end

  # A call with another arity doesn't wait for a thread.
  defp wait_for_refusal(node) do
    with {:exception, :undef, _} <- Counter.failure(fn -> :erpc.call(node, Interest, :payout, []) end) do
      Process.sleep(2)
      wait_for_refusal(node)
    end
  end
end
"#;

fn start_app() -> App {
    let app = App::start(Release::Otp27);
    let page = include_str!("../../../../docs/rust/serving.md");
    let failover = &page[page.find("defmodule Failover").unwrap()..];
    app.run(failover.split_once("```").unwrap().0);
    app.run(MODULES);
    app
}

fn start_service(app: &App, name: &str) -> Example {
    let service = Example::start(app, "interest", name);
    app.until(&format!(r#"Bank.up?(:"{name}")"#));
    service
}

#[test]
fn service_takes_a_struct_with_date_decimal_and_options_and_answers_with_one() {
    let app = start_app();
    let _service = start_service(&app, "rust@127.0.0.1");
    app.run(
        r#"deposit = Bank.deposit(basis_points: 500)
        payout = %Payout{amount: Bank.cents(10_513), on: ~D[2027-01-01]}
        {:no_failure, {:ok, ^payout}} = Bank.payout(rust, deposit)
        {:no_failure, {:error, "the amount is too large"}} = Bank.payout(rust, Bank.deposit(basis_points: 9000, days: 90_000))

        {:exception, {:badarg, text}, _} = Bank.payout(rust, Bank.deposit(basis_points: 1, dys: 1))
        "options: unknown field `dys`" <> _ = text
        {:exception, {:badarg, text}, _} = Bank.payout(rust, %{deposit | on: DateTime.utc_now()})
        "on: expected the struct Elixir.Date, got the struct Elixir.DateTime" = text"#,
    );
}

#[test]
fn rolling_restart_of_two_services_fails_no_running_call() {
    let (app, names) = (start_app(), ["one@127.0.0.1", "two@127.0.0.1"]);
    let services = names.map(|name| start_service(&app, name));
    app.run(
        r#"nodes = [:"one@127.0.0.1", :"two@127.0.0.1"]
        Process.register(spawn(Bank, :load, [nodes, 0]), :load)"#,
    );
    let (mut restarted, mut running) = (Vec::new(), Vec::new());
    for (name, service) in names.into_iter().zip(services) {
        app.run(&format!(r#"Bank.start_long_calls(:"{name}")"#));
        service.process.signal(Signal::TERM);
        running.push(app.run(&format!(
            r#"{{running, [{{:no_failure, {{:ok, %Payout{{}}}}}} = same, same, same]}} = Bank.results(:"{name}")
            running"#
        )));
        service.succeeds();
        restarted.push(start_service(&app, name));
    }
    assert_ne!(running, ["0", "0"], "no call was running at a stop");
    app.run("send(:load, {:stop, self()}); true = receive do: ({:calls, count} -> count > 1)");
}
