defmodule Trunkline.Application do
  @moduledoc false

  use Application

  require Logger

  alias Trunkline.{Launch, Libcluster}

  @default_await 5_000

  # In milliseconds, for the agent to accept or refuse its configuration. A secret in a pipe may take 5 s.
  @start_limit 10_000

  # An application that depends on this one starts when this function has returned.
  @impl true
  def start(_type, _args) do
    if Node.alive?(), do: Libcluster.warn_of_topologies()
    launch = Launch.find()
    children = if launch, do: [Trunkline.Events, {Trunkline.Agent, launch}], else: []

    with {:ok, supervisor} <- Supervisor.start_link(children, strategy: :one_for_one),
         :ok <- if(launch, do: await(launch, limit(Application.get_env(:trunkline, :await, @default_await))), else: :ok) do
      Launch.note_boot()
      {:ok, supervisor}
    end
  end

  defp await({binary, _options}, limit) do
    deadline = System.monotonic_time(:millisecond) + limit

    case Trunkline.Agent.call(:start, max(limit, @start_limit)) do
      {:error, {:refused, mistake}} -> refuse(mistake)
      _ when limit == 0 -> :ok
      _ -> await_first_round(max(deadline - System.monotonic_time(:millisecond), 0), limit, binary)
    end
  end

  # A deploy must not replace a cluster by lone nodes. A later start keeps the node running.
  defp refuse(mistake) do
    if Launch.booted?() do
      :ok
    else
      Logger.flush()
      # OTP prints its last line as a list of numbers unless it is ASCII.
      ascii = mistake |> String.replace(" · ", "; ") |> String.replace("…", "...") |> String.replace(~r/[^ -~]+/, "?")
      {:error, "the configuration of Trunkline has a mistake: " <> ascii}
    end
  end

  defp await_first_round(left, limit, binary) do
    if Trunkline.await(left) == {:error, :timeout} do
      Logger.warning(
        "trunkline: the first round of connects has not ended after #{limit} ms, the application starts anyway · " <>
          "config :trunkline, await: · run #{binary} status for the cause"
      )
    end

    :ok
  end

  # The upper bound is that of `receive … after`.
  defp limit(limit) when limit in 0..0xFFFFFFFF, do: limit

  defp limit(other) do
    Logger.warning(
      "trunkline: #{inspect(other)} is not a number of milliseconds, using #{@default_await} · " <>
        "config :trunkline, await: · write an integer, or 0 to start at once"
    )

    @default_await
  end
end
