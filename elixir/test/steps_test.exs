defmodule Trunkline.StepsTest do
  use ExUnit.Case

  # Checks the release :app of a project with these settings, while the steps `to_come` are left.
  defp check(settings, to_come \\ [], applications \\ %{}) do
    name = :"project_#{System.unique_integer([:positive])}"
    root = Path.join(System.tmp_dir!(), "trunkline-#{System.pid()}-#{name}")
    File.mkdir_p!(root)
    File.write!(Path.join(root, "mix.exs"), "defmodule #{inspect(name)} do use Mix.Project; def project, do: [] end")
    on_exit(fn -> File.rm_rf!(root) end)
    release = struct!(Mix.Release, name: :app, steps: to_come, applications: applications)
    Mix.Project.in_project(name, root, settings, fn _ -> Trunkline.Steps.check!(release) end)
  end

  test ":tar before the step fails" do
    step = &Trunkline.release/1
    assert check([releases: [app: [steps: [:assemble, step, :tar]]]], [:tar]) == :ok

    for options <- [[steps: [:assemble, :tar, step]], fn -> [steps: [:assemble, :tar, step]] end] do
      assert_raise Mix.Error, ~r/:tar comes before this step/, fn -> check(releases: [app: options]) end
    end
  end

  test "an umbrella needs the dependency in an application, or runtime: false" do
    umbrella = [apps_path: "apps", deps: [{:trunkline, "~> 0.1"}]]
    assert_raise Mix.Error, ~r"add the dependency to the mix.exs of one of them, in apps/", fn -> check(umbrella) end
    assert check(umbrella, [], %{trunkline: []}) == :ok
    assert check(apps_path: "apps", deps: [{:trunkline, "~> 0.1", runtime: false}]) == :ok
    assert check(apps_path: "apps", deps: [{:trunkline, path: "elixir", runtime: false}]) == :ok
  end
end
