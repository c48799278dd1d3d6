defmodule Trunkline.Keys do
  @moduledoc false
  # Finds the keys of `config :trunkline` that nothing reads.

  require Trunkline.Log, as: Log

  @known [:agent, :await, :dead_after, :release, :sha256, :start, :target, :topologies]

  # These come along when `config :libcluster` is renamed.
  @of_libcluster [:debug, :show_debug]

  # An agent stores these in the application's environment, and may have attached before the application starts.
  @of_agents [:answers, :broken, :duplicates, :found, :link_times, :membership]

  @doc "Logs one warning for all unknown keys. It shows no value, which may be a secret."
  @spec warn_of_unknown() :: :ok
  def warn_of_unknown do
    keys = for {key, _value} when is_atom(key) <- Application.get_all_env(:trunkline), do: key
    unknown = Enum.sort(keys -- (@known ++ @of_libcluster ++ @of_agents))

    if unknown != [] do
      Log.warning(
        "trunkline: ignoring unknown keys: #{Enum.join(unknown, ", ")} · config :trunkline · " <>
          Enum.map_join(unknown, "; ", &"the nearest key to #{&1} is #{nearest(&1)}")
      )
    end

    :ok
  end

  defp nearest(key), do: Enum.max_by(@known, &String.jaro_distance("#{&1}", "#{key}"))
end
