defmodule Trunkline.LateDistribution do
  @moduledoc false
  # Runs on a node that had topologies, but no distribution when its agent was due. It warns if `Node.start/1` follows.
  # `doctor` looks for this process: crates/cli/src/doctor/wanted/lists.erl.

  use GenServer, restart: :temporary

  require Trunkline.Log, as: Log

  alias Trunkline.Launch

  @spec watch() :: :ok
  def watch do
    if Launch.wanted?(), do: Supervisor.start_child(Trunkline.Application, __MODULE__)
    :ok
  end

  @spec start_link([]) :: GenServer.on_start()
  def start_link([]), do: GenServer.start_link(__MODULE__, [], name: __MODULE__)

  @impl true
  def init([]), do: {:ok, :net_kernel.monitor_nodes(true)}

  # OTP reports the start of distribution as a `nodeup` of the node itself.
  @impl true
  def handle_info({:nodeup, name}, _state) when name == node() do
    child = if Launch.by_child?(), do: "", else: ", which needs config :trunkline, start: :child"

    Log.warning(
      "trunkline: distribution started after Trunkline, so this node has no agent and dials no peer · #{name} · " <>
        "start distribution before the child {Trunkline, ...}#{child}"
    )

    {:noreply, :net_kernel.monitor_nodes(false)}
  end

  def handle_info(_message, state), do: {:noreply, state}
end
