defmodule Mix.Tasks.Trunkline do
  @shortdoc "Runs the command trunkline"

  @moduledoc """
  Runs the command `trunkline` with these arguments.

      $ mix trunkline help
      $ mix trunkline config check

  It is installed when it is missing, and for a git dependency built with cargo.
  The exit code is the command's. Its configuration is `rel/overlays/trunkline.toml`,
  unless `--config`, `TRUNKLINE_CONFIG` or `./trunkline.toml` gives another.

  `config check`, `discover` and `firewall` also read `config :trunkline, topologies:`, for the present `MIX_ENV`.
  """

  use Mix.Task

  alias Trunkline.{Binary, DeadAfter, Launch, Topologies}

  @impl true
  def run(args) do
    Mix.Task.run("loadpaths")
    target = Binary.here() || Mix.raise("mix trunkline needs Linux or macOS, on x86-64 or ARM64")

    case System.cmd(Binary.install(target), args, into: IO.stream(), env: config() ++ dead_after() ++ project()) do
      {_, 0} -> :ok
      # The command has said why.
      {_, status} -> exit({:shutdown, status})
    end
  end

  # The command runs Mix again when it needs the topologies, so that other verbs work without the secrets of runtime.exs.
  defp project do
    runtime = Path.join(Path.dirname(Mix.Project.config()[:config_path]), "runtime.exs")
    mix = if Topologies.possible?(runtime), do: System.find_executable("mix") || "mix"
    child = if Launch.by_child?(), do: "true"
    [{"TRUNKLINE_MIX_ENV", to_string(Mix.env())}, {"TRUNKLINE_ASK_MIX", mix}, {"TRUNKLINE_MIX_CHILD", child}]
  end

  # A variable that is `nil` would be removed.
  defp dead_after, do: if(text = DeadAfter.text(), do: [{"TRUNKLINE_DEAD_AFTER", text}], else: [])

  defp config do
    file = "rel/overlays/trunkline.toml"
    other? = System.get_env("TRUNKLINE_CONFIG", "") != "" or File.exists?("trunkline.toml")
    if File.exists?(file) and not other?, do: [{"TRUNKLINE_CONFIG", file}], else: []
  end
end
