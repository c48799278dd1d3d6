defmodule Trunkline.Events do
  @moduledoc false
  # Emits the `:telemetry` events. Handlers run in this process, so they can be slow and can call `Trunkline.status/0`.

  use GenServer

  @spec start_link(term()) :: GenServer.on_start()
  def start_link(_), do: GenServer.start_link(__MODULE__, nil, name: __MODULE__)

  @spec emit([atom()], map()) :: :ok
  def emit(event, metadata), do: GenServer.cast(__MODULE__, {event, metadata})

  @doc "Runs the handlers in the caller's process."
  @spec execute([atom()], map(), map()) :: :ok
  def execute(event, measurements, metadata) do
    # The library logs a warning for an event before its start. Mix warns of a direct call, because it is no dependency.
    if Process.whereis(:telemetry_handler_table) do
      apply(:telemetry, :execute, [[:trunkline | event], measurements, metadata])
    end

    :ok
  end

  @impl true
  def init(nil) do
    # A handler may link to a process that crashes. Restarts of this server would in the end stop the node.
    Process.flag(:trap_exit, true)
    {:ok, nil}
  end

  @impl true
  def handle_cast({event, metadata}, nil) do
    execute(event, %{count: 1}, metadata)
    {:noreply, nil}
  end

  # What a handler has left behind.
  @impl true
  def handle_info(_message, nil), do: {:noreply, nil}
end
