defmodule Mix.Tasks.Compile.Trunkline do
  @moduledoc false
  # Only Hex has a package with the binary. This compiler puts the binary of the local release files into the
  # application's priv/, where a release without the step and `iex -S mix` find it. It downloads nothing.

  use Mix.Task.Compiler

  alias Trunkline.Binary

  @impl true
  def run(_args) do
    copy = Path.join(Mix.Project.app_path(), "priv/trunkline")
    source = Binary.local(Binary.here())

    cond do
      source == nil -> File.rm(copy)
      stamp(source) != stamp(copy) -> update(copy, source)
      true -> :ok
    end

    {:noop, []}
  end

  defp update(copy, source) do
    File.rm(copy)
    binary = Binary.install(Binary.here())
    File.mkdir_p!(Path.dirname(copy))
    File.cp!(binary, copy)
    File.touch!(copy, File.stat!(source, time: :posix).mtime)
  rescue
    # The project must compile without the binary.
    error in Mix.Error -> Mix.shell().error(error.message)
  end

  defp stamp(path) do
    with {:ok, stat} <- File.stat(path, time: :posix), do: {stat.size, stat.mtime}
  end
end
