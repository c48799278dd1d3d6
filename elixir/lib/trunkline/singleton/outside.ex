defmodule Trunkline.Singleton.Outside do
  @moduledoc false
  # What the node's standing means for a singleton. Outside its cluster, each `:global` name only looks free.

  require Trunkline.Log, as: Log

  alias Trunkline.Standing

  @doc "Whether this node must not start the singleton now."
  @spec barred?(term()) :: boolean()
  def barred?(name), do: barred?(Standing.get(), name)

  @doc "Returns when it may. If it has to wait, it first runs `before_wait`."
  @spec stand_by(term(), fun()) :: :ok
  def stand_by(name, before_wait) do
    standing = Standing.get()
    if barred?(standing, name), do: before_wait.()
    wait(standing, name, false)
  end

  @doc "Sends `message` when a better mesh runs the singleton. The watch ends with the caller, which must be killed."
  @spec watch(term(), pid(), term()) :: pid()
  def watch(name, server, message) do
    spawn_link(fn ->
      Standing.get() |> Stream.iterate(&Standing.next/1) |> Enum.find(& &1.taken[name])
      send(server, message)
    end)
  end

  defp barred?(standing, name), do: standing.held? or is_map_key(standing.taken, name)

  defp wait(standing, {_, id} = name, logged?) do
    taken? = is_map_key(standing.taken, name)

    if taken? and not logged? do
      Log.info("trunkline: a singleton stands by, because nodes that this one has not joined have it · #{inspect(id)}")
    end

    if barred?(standing, name), do: wait(Standing.next(standing), name, logged? or taken?), else: :ok
  end
end
