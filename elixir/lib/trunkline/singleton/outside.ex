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
    wait(standing, name, nil)
  end

  @doc "Sends `message` when a better mesh runs the singleton, or this node has left. The watch ends with the caller, which must be killed."
  @spec watch(term(), pid(), term()) :: pid()
  def watch(name, server, message) do
    spawn_link(fn ->
      Standing.get() |> Stream.iterate(&Standing.next/1) |> Enum.find(&(&1.left? or &1.taken[name]))
      send(server, message)
    end)
  end

  @doc "Why that has ended the copy."
  @spec why_copy_ends() :: String.t()
  def why_copy_ends do
    if Standing.get().left?,
      do: "may not run outside the cluster, which this node has left",
      else: "runs on nodes that this one has not joined"
  end

  defp barred?(standing, name), do: standing.held? or cause(standing, name) != nil

  defp cause(%{left?: true}, _name), do: "this node has left its cluster"
  defp cause(%{taken: taken}, name) when is_map_key(taken, name), do: "nodes that this one has not joined have it"
  defp cause(_standing, _name), do: nil

  defp wait(standing, {_, id} = name, logged) do
    cause = cause(standing, name)
    if cause not in [nil, logged], do: Log.info("trunkline: a singleton stands by, because #{cause} · #{inspect(id)}")
    if barred?(standing, name), do: wait(Standing.next(standing), name, cause || logged), else: :ok
  end
end
