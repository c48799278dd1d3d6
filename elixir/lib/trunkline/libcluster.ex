defmodule Trunkline.Libcluster do
  @moduledoc false
  # Finds topologies that a move from libcluster has left under a key that nothing reads.

  require Trunkline.Log, as: Log

  alias Trunkline.{Launch, Topologies}

  @for_child "write the child as {Trunkline, topologies: Application.get_env(:trunkline, :topologies, [])}"

  @doc "Warns if the configuration has topologies that nothing reads. With a child, call it when the child has none."
  @spec warn_of_topologies() :: :ok
  def warn_of_topologies do
    cond do
      Launch.by_child?() and Topologies.of_children() == %{} and Topologies.configured?() ->
        warn("the child has none, and takes precedence", ":trunkline", @for_child)

      not moved?() and topologies() not in [nil, []] and not Code.ensure_loaded?(Cluster.Supervisor) ->
        fix = if Launch.by_child?(), do: "and " <> @for_child, else: "or remove it"
        warn("libcluster is not in this application", ":libcluster", "rename the key to config :trunkline, " <> fix)

      true ->
        :ok
    end
  end

  defp warn(why, key, fix) do
    Log.warning("trunkline: ignoring these topologies: #{why} · config #{key}, topologies: · #{fix}")
  end

  defp moved?, do: Topologies.configured?() or Application.get_env(:trunkline, :agent) == false

  defp topologies, do: Application.get_env(:libcluster, :topologies) || in_sys_config()

  # OTP applies a release's sys.config only to the applications that it loads.
  defp in_sys_config do
    with path when is_binary(path) <- System.get_env("RELEASE_SYS_CONFIG"),
         {:ok, [config]} when is_list(config) <- :file.consult(path <> ".config"),
         {:libcluster, options} <- List.keyfind(config, :libcluster, 0) do
      options[:topologies]
    else
      _ -> nil
    end
  end
end
