defmodule Trunkline.Libcluster do
  @moduledoc false
  # Finds topologies that a move from libcluster has left under the old key.

  require Logger

  @doc "Warns if `config :libcluster` has topologies that nothing reads."
  @spec warn_of_topologies() :: :ok
  def warn_of_topologies do
    if not moved?() and topologies() not in [nil, []] and not Code.ensure_loaded?(Cluster.Supervisor) do
      Logger.warning(
        "trunkline: ignoring these topologies: libcluster is not in this application · " <>
          "config :libcluster, topologies: · rename the key to config :trunkline, or remove it"
      )
    end

    :ok
  end

  defp moved?, do: Trunkline.Topologies.configured?() or Application.get_env(:trunkline, :agent) == false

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
