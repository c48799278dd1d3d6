defmodule Trunkline.Steps do
  @moduledoc false
  # Finds the mistakes in mix.exs with which a release would be built, and its node would stay alone.

  @spec check!(Mix.Release.t()) :: :ok
  def check!(release) do
    cond do
      archived?(release) ->
        Mix.raise(
          "trunkline: :tar comes before this step, so the archive has no binary: " <>
            "write `steps: [:assemble, &Trunkline.release/1, :tar]`"
        )

      Mix.Project.umbrella?() and release.applications[:trunkline] == nil and not agent_declined?() ->
        Mix.raise(
          "trunkline: no application of the release #{release.name} depends on :trunkline, so no agent would start: " <>
            "add the dependency to the mix.exs of one of them, in #{Mix.Project.config()[:apps_path]}/"
        )

      true ->
        :ok
    end
  end

  # `release.steps` has only the steps that are still to come.
  defp archived?(release) do
    options = Mix.Project.config()[:releases][release.name]
    options = if is_function(options, 0), do: options.(), else: options
    :tar in (options[:steps] || []) and :tar not in release.steps
  end

  defp agent_declined? do
    children = for {app, path} <- Mix.Project.apps_paths(), do: Mix.Project.in_project(app, path, fn _ -> deps() end)

    Enum.any?(Enum.concat([deps() | children]), fn
      {:trunkline, options} when is_list(options) -> options[:runtime] == false
      {:trunkline, _requirement, options} -> options[:runtime] == false
      _other -> false
    end)
  end

  defp deps, do: Mix.Project.config()[:deps]
end
