defmodule Trunkline.Singleton.Lookup do
  @moduledoc false
  # Finds a singleton's child. `:global` knows only the node, because the name belongs to the holder.

  alias Trunkline.Singleton.{Holder, Twins}

  # In milliseconds.
  @limit 2_000

  @doc "A process of its own asks, because a full link suspends its senders."
  @spec whereis(term()) :: pid() | nil
  def whereis(id) do
    {asker, monitor} = spawn_monitor(fn -> exit({:found, ask_owner(id)}) end)

    receive do
      {:DOWN, ^monitor, _, _, {:found, pid}} -> pid
      {:DOWN, ^monitor, _, _, _killed} -> nil
    after
      @limit ->
        Process.demonitor(monitor, [:flush])
        Process.exit(asker, :kill)
        nil
    end
  end

  @doc "Runs on the owner's node. Other releases call this function by name, so it must stay as it is."
  @spec here(term()) :: pid() | nil
  def here(id), do: Enum.find_value(Twins.wrappers(id), &GenServer.call(&1, :child, @limit))

  # A request would dial a node that has no link.
  defp ask_owner(id) do
    holder = :global.whereis_name(Holder.name(id))

    if is_pid(holder) and node(holder) in Node.list([:this, :connected]),
      do: :erpc.call(node(holder), __MODULE__, :here, [id], @limit)
  catch
    _kind, _reason -> nil
  end
end
