defmodule Mix.Tasks.Compile.Trunkline do
  @moduledoc false
  # Only Hex has a package with the binary. This compiler puts one into the application's priv/, where a release
  # without the step and `iex -S mix` find it. It takes the local release files, or builds a git dependency.
  # It refuses a binary of another protocol, also that from Hex.
  # It writes only to stderr, and not through `Mix.shell/0`, which prints a heading to stdout: scripts read that.

  use Mix.Task.Compiler

  alias Trunkline.{Binary, Cargo}

  @builds_here "build on such a machine, without `config :trunkline, release:` and TRUNKLINE_RELEASE"

  @impl true
  def run(_args) do
    binary = if Binary.packed?(), do: Binary.bundled(), else: provide()
    with true <- binary != nil, {:error, why} <- Binary.check(binary, Binary.here()), do: refuse(why)
    {:noop, []}
  end

  defp provide do
    cond do
      source = Binary.local(Binary.here()) -> unless current?(copy(), source), do: update(copy(), source)
      Binary.from_cargo?(target()) and Binary.built?(copy(), target()) -> :ok
      true -> without_files(copy(), target())
    end

    if File.exists?(copy()), do: copy()
  end

  defp copy, do: Path.join(Mix.Project.app_path(), "priv/trunkline")

  # `mix test` needs no binary, and a release for another machine gets another one.
  defp refuse(why) do
    unless Binary.packed?(), do: File.rm(copy())

    if for_production?() and target() == Binary.here() do
      mark_unfinished()
      Mix.raise(why)
    else
      IO.puts(:stderr, why)
    end
  end

  # With this file from an earlier run, Mix would take a failed build for done. The next compiler writes it.
  defp mark_unfinished, do: File.rm(Path.join(Mix.Project.compile_path(), "trunkline.app"))

  defp target do
    target = Application.get_env(:trunkline, :target)
    if target && for_production?(), do: :"#{target}", else: Binary.here()
  end

  defp without_files(copy, target) do
    File.rm(copy)

    cond do
      not for_production?() -> take_cached(copy, target)
      Binary.from_cargo?(target) -> build(copy, target)
      target == nil or Binary.local(target) != nil or Binary.fetched_by_step?() -> :ok
      Cargo.git_dependency?() -> warn("there is no trunkline-#{target} · " <> @builds_here)
      true -> warn("there is no trunkline-#{target} · " <> Trunkline.Launch.add_release_files())
    end
  end

  # A dependency always compiles as :prod, so `Mix.env/0` doesn't tell.
  defp for_production? do
    Application.get_env(:trunkline, :agent) != false and
      (String.ends_with?(Mix.Project.build_path(), "prod") or mix_env() != nil)
  end

  defp mix_env do
    # mix.exs sets this variable where Mix may replace MIX_ENV.
    given = System.get_env("MIX_OS_DEPS_COMPILE_PARTITION_COUNT") && System.get_env("TRUNKLINE_GIVEN_MIX_ENV")
    name = given || System.get_env("MIX_ENV")
    if name not in ["", "dev", "test"], do: name
  end

  defp take_cached(copy, target) do
    binary = Binary.from_cargo?(target) && Cargo.cached(Binary.checkout(), target)
    if binary, do: Binary.copy_built!(binary, copy, target)
  end

  defp build(copy, target) do
    mark_unfinished()

    case Cargo.build(Binary.checkout(), target) do
      {:ok, binary} -> Binary.copy_built!(binary, copy, target)
      {:error, why} -> warn(why)
    end
  end

  # Mix compiles a git dependency only once.
  defp warn(why) do
    IO.puts(
      :stderr,
      "warning: trunkline: this build has no binary, so its nodes will join no cluster: #{why}; " <>
        "then run: MIX_ENV=#{mix_env() || "prod"} mix deps.compile trunkline --force"
    )
  end

  defp update(copy, source) do
    File.rm(copy)
    binary = Binary.fetch(Binary.here())
    File.mkdir_p!(Path.dirname(copy))
    File.cp!(binary, copy)
    File.touch!(copy, File.stat!(source, time: :posix).mtime)
  rescue
    # The project must compile without the binary.
    error in Mix.Error -> IO.puts(:stderr, error.message)
  end

  # A restored `_build` may have lost the execute bit.
  defp current?(copy, source) do
    with {:ok, old} <- File.stat(copy, time: :posix), {:ok, new} <- File.stat(source, time: :posix) do
      {old.size, old.mtime} == {new.size, new.mtime} and Bitwise.band(old.mode, 0o100) != 0
    else
      _ -> false
    end
  end
end
