defmodule Trunkline.Boot do
  @moduledoc false
  # The wait of a boot: for the agent's start, for the first round, and before a singleton or Mnesia for as long as the
  # standing says.

  require Trunkline.Log, as: Log

  alias Trunkline.{Global, Launch, SlowBoot, Standing}

  # In milliseconds, for the agent to accept or refuse its configuration. A secret in a pipe may take 5 s.
  @start_limit 10_000

  # In milliseconds: after this time with its links, a held boot goes on without the agent's word.
  @link_limit 3000

  # In milliseconds. OTP sends no message when a stop begins.
  @stop_check 100

  # In milliseconds, between two looks for a link.
  @link_check 10

  @doc "Returns when the application may start, or stops. An error is a mistake that ends the boot."
  @spec await(Launch.t() | nil | {:error, String.t()}) :: :ok | {:error, String.t()}
  def await(nil), do: :ok
  def await({:error, _} = refused), do: refused

  def await({binary, _options}) do
    limit = Launch.await_limit()
    warn_of_await(Application.get_env(:trunkline, :await, limit), limit)
    boot = %{began: now(), limit: limit, binary: binary, members: [], linked: nil, logged: []}

    case Trunkline.Agent.call(:start, max(limit, @start_limit)) do
      {:error, {:refused, mistake}} -> refuse(mistake)
      {:error, :other_system} -> Launch.without_binary()
      {:error, :not_executable} -> Launch.not_executable(binary)
      _ when limit == 0 -> :ok
      _ -> await_peers(boot)
    end
  end

  @doc "Whether a peer's agent has asked for the child. crates/cluster/src/joining/boot.rs leaves that word."
  @spec asked?() :: boolean()
  def asked?, do: :persistent_term.get(:trunkline_asked, false)

  @doc "Waits within `await` for the dial of that peer, and for its names. It needs no agent."
  @spec await_asker() :: :ok
  def await_asker do
    limit = Launch.await_limit()

    if limit > 0 and asked?() and match?({:starting, _}, :init.get_status()) do
      # `:global` blocks for a minute beside a dead member, so the process may outlive this wait.
      until = now() + limit
      {_, monitor} = spawn_monitor(fn -> if linked_by?(until), do: Global.sync() end)
      receive do: ({:DOWN, ^monitor, _, _, _} -> :ok), after: (limit -> Process.demonitor(monitor, [:flush]))
    end

    :ok
  end

  defp linked_by?(until) do
    cond do
      Node.list() != [] -> true
      stopping?() or now() >= until -> false
      true -> with :ok <- Process.sleep(@link_check), do: linked_by?(until)
    end
  end

  @doc "Holds a singleton's start while the node doubts that it is alone, because the next child may call it."
  @spec await_doubt(term()) :: :ok | :stopping
  def await_doubt(id) do
    standing = Standing.get()

    if doubts?(standing) do
      Log.info(
        "trunkline: the boot waits up to #{standing.doubt_limit} ms for a peer, which may run a singleton already: " <>
          "#{standing.boot.cause || "the first round of connects has not ended"} · #{inspect(id)}"
      )

      standing |> Stream.iterate(&Standing.next(&1, @stop_check)) |> Enum.find(&(stopping?() or not doubts?(&1)))
      if stopping?(), do: :stopping, else: with(_ <- await_round(Launch.await_limit()), do: :ok)
    else
      :ok
    end
  end

  @doc "As `Trunkline.await/1`. A node that is still alone after its doubt waits no more, even if its agent or source hangs."
  @spec await_round(timeout()) :: :ok | {:error, :no_agent | :timeout}
  def await_round(limit) do
    standing = Standing.get()
    if standing.doubt_limit > 0 and not standing.held? and Node.list() == [], do: :ok, else: Trunkline.await(limit)
  end

  defp doubts?(standing),
    do: standing.held? and step(standing) != :goes and Node.list() == [] and Launch.await_limit() > 0

  # A deploy must not replace a cluster by lone nodes. A later start keeps the node running.
  defp refuse(mistake) do
    if Launch.booted?() do
      :ok
    else
      Logger.flush()
      {:error, Launch.mistake(mistake)}
    end
  end

  defp await_peers(boot) do
    result = Trunkline.await(max(boot.began + boot.limit - now(), 0))
    standing = Standing.get()

    cond do
      step(standing) in [:held, :doubts] and not Launch.booted?() -> hold(boot, standing)
      result != {:error, :timeout} -> warn_of_loss(standing)
      doubts?(standing) -> warn_of_limit(boot, standing, boot.limit, "the boot goes on unless a singleton holds it")
      true -> warn_of_limit(boot, standing, boot.limit)
    end
  end

  # `members` are those that have held the boot. They stay while the agent restarts, or if it ends.
  defp hold(boot, standing) do
    boot = note(boot, standing)
    boot = %{boot | linked: if(joined?(boot.members, step(standing)), do: boot.linked || now())}
    doubt_limit = max(boot.limit, standing.doubt_limit)

    cond do
      stopping?() -> :ok
      step(standing) == :goes -> release(standing)
      boot.linked && now() >= boot.linked + @link_limit -> release_unless_stopping(boot, standing)
      boot.members == [] and now() >= boot.began + doubt_limit -> warn_of_limit(boot, standing, doubt_limit)
      true -> hold(boot, Standing.next(standing, @stop_check))
    end
  end

  # The links decide where the agent hangs or is gone.
  defp joined?([], _step), do: Node.list() != []
  defp joined?(members, :held), do: members -- links() == []
  defp joined?(members, _step), do: members -- links() != members

  defp release_unless_stopping(%{members: []} = boot, standing), do: warn_of_limit(boot, standing, now() - boot.began)

  defp release_unless_stopping(boot, standing) do
    members = Enum.filter(Node.list(), &(Atom.to_string(&1) in boot.members))
    answers = :erpc.multicall(members, :init, :get_status, [], @link_limit)

    if Enum.any?(answers, &match?({:ok, {status, _}} when status != :stopping, &1)),
      do: release(standing),
      else: hold(%{boot | linked: nil}, Standing.next(standing, @stop_check))
  end

  defp release(standing) do
    warn_of_loss(standing)
    Global.sync()
  end

  defp note(boot, %{boot: %{step: :held, members: members} = held}),
    do: log_once(%{boot | members: members}, {:held, held.cause, held.fix})

  defp note(boot, %{boot: %{step: :doubts}}), do: log_once(boot, :doubts)
  defp note(boot, _standing), do: boot

  defp log_once(boot, wait) do
    if wait in boot.logged do
      boot
    else
      log(wait)
      %{boot | logged: [wait | boot.logged]}
    end
  end

  defp log(:doubts),
    do: Log.info("trunkline: the boot waits for a peer, because Mnesia has no schema on disc")

  defp log({:held, nil, _fix}),
    do: Log.info("trunkline: the boot waits until this node has joined the peers that share Mnesia")

  defp log({:held, cause, fix}) do
    Log.warning(
      "trunkline: the boot waits, because Mnesia must not start apart from its peers: #{cause} · #{node()} · " <>
        "#{fix}; to boot anyway, set config :trunkline, await: 0"
    )
  end

  defp warn_of_limit(boot, standing, limit, then \\ "the application starts anyway") do
    {what, advice} = SlowBoot.explain(Trunkline.Agent.call(:round, 0), standing, limit, boot.binary)

    Log.warning("trunkline: #{what} after #{limit} ms, #{then} · config :trunkline, await: · #{advice}")
  end

  defp warn_of_loss(%{boot: %{step: :goes, cause: cause, fix: fix}}) when is_binary(cause),
    do: Log.warning("trunkline: the boot goes on: #{cause} · #{node()} · #{fix}")

  defp warn_of_loss(_standing), do: :ok

  defp warn_of_await(limit, limit), do: :ok

  defp warn_of_await(other, limit) do
    Log.warning(
      "trunkline: #{inspect(other)} is not a number of milliseconds, using #{limit} · " <>
        "config :trunkline, await: · write an integer, or 0 to start at once"
    )
  end

  defp stopping?, do: match?({:stopping, _}, :init.get_status())
  defp step(standing), do: standing.boot[:step]
  defp links, do: Enum.map(Node.list(), &Atom.to_string/1)
  defp now, do: System.monotonic_time(:millisecond)
end
