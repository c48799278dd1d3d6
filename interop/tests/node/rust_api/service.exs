# Decimal has the shape of the library's struct.
defmodule Decimal, do: defstruct([:sign, :coef, :exp])
defmodule Deposit, do: defstruct([:amount, :on, :options])
defmodule Payout, do: defstruct([:number, :amount, :on])

defmodule Bank do
  def cents(count), do: %Decimal{sign: 1, coef: count, exp: -2}
  def deposit(options), do: %Deposit{amount: cents(10_000), on: ~D[2026-01-01], options: options}
  def payout(node, deposit), do: Counter.failure(fn -> :erpc.call(node, Interest, :payout, [deposit]) end)
  def nodes, do: Enum.map(:pg.get_members(:services, :interest), &node/1)
end

# Each answer starts two calls, so the load is twice what the services can do, on any machine.
defmodule Load do
  def start do
    {:ok, _} = Agent.start(fn -> %{on: true, open: 0, seen: []} end, name: Load)
    for _ <- 1..20, do: start(&call/0)
    start(&other_traffic/0)
  end

  def stop, do: Agent.update(Load, &%{&1 | on: false}, :infinity)
  def done?, do: Agent.get(Load, &(&1.open == 0), :infinity)
  def refused, do: Enum.count(seen(:refused), &(&1 == :system_limit))
  def unknown, do: seen(:unknown)

  # How many instances have answered: each numbers its payouts from 1.
  def instances, do: Enum.count(seen(:number), &(&1 == 1))

  def percentile(kind, percent) do
    times = Enum.sort(seen(kind))
    Enum.fetch!(times, div(length(times) * percent, 100))
  end

  defp call do
    deposit = Bank.deposit(basis_points: 1, days: 100_000)

    case timed(fn -> Failover.call(:interest, Interest, :payout, [deposit], 60_000) end) do
      {time, {:no_failure, {:ok, %Payout{number: number}}}} ->
        note(answered: time, number: number)
        for _ <- 1..2, do: start(&call/0)

      {_, {:erpc, why}} when why in [:system_limit, :shutdown] ->
        note(refused: why)

      {_, failure} ->
        note(unknown: failure)
    end
  end

  defp other_traffic do
    node = Enum.random(Bank.nodes())

    case timed(fn -> :erpc.call(node, :erlang, :node, [], 60_000) end) do
      {time, {:no_failure, ^node}} -> note(other: time)
      {_, failure} -> note(unknown: {:other, failure})
    end

    Process.sleep(10)
    start(&other_traffic/0)
  end

  defp start(fun) do
    if Agent.get_and_update(Load, &{&1.on, if(&1.on, do: %{&1 | open: &1.open + 1}, else: &1)}, :infinity) do
      spawn(fn ->
        fun.()
        Agent.cast(Load, &%{&1 | open: &1.open - 1})
      end)
    end
  end

  defp timed(fun), do: :timer.tc(Counter, :failure, [fun])
  defp note(facts), do: Agent.cast(Load, &%{&1 | seen: facts ++ &1.seen})
  defp seen(kind), do: Agent.get(Load, &Keyword.get_values(&1.seen, kind), :infinity)
end
