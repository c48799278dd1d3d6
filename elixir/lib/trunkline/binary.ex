defmodule Trunkline.Binary do
  @moduledoc false
  # The binary for releases and for `mix trunkline`: where it comes from, and whether it is the right one.

  alias Trunkline.{Agent, Cargo, Download}

  # The Hex packages that have a binary as priv/trunkline.
  @packages [amd64: :trunkline_linux_amd64, arm64: :trunkline_linux_arm64, "macos-arm64": :trunkline_macos_arm64]

  # In the package for Hex, priv/trunkline is only a script that runs one of those. An image may have no shell.
  @packed File.exists?(Path.expand("../../packed.txt", __DIR__))
  @own if @packed, do: [], else: [:trunkline]

  @example """
      config :trunkline,
        release: "the URL or the folder of the release files",
        sha256: [amd64: "…", arm64: "…", "macos-arm64": "…"]

  `cargo xtask dist` in a clone of Trunkline makes the files, and SHA256SUMS with their checksums.
  """

  @doc "The binary for a release, as the release files name it. By default only a release that is built on Linux has one."
  @spec target() :: atom()
  def target do
    case Application.get_env(:trunkline, :target) do
      nil -> if :os.type() == {:unix, :linux}, do: default_target()
      # An environment variable is a string.
      target -> known!(:"#{target}")
    end
  end

  # The name of a Mix target doesn't tell its processor.
  defp default_target do
    if Mix.target() != :host and here() != nil do
      Mix.shell().error(
        "trunkline: MIX_TARGET is #{Mix.target()}, but the release gets the binary for this machine, #{here()}: " <>
          "set `config :trunkline, target: …` to one of #{targets()}"
      )
    end

    here()
  end

  # The project's own release files may have further targets.
  defp known!(target) do
    if @packages[target] || Application.get_env(:trunkline, :sha256, [])[target] || local(target),
      do: target,
      else: Mix.raise("trunkline: `config :trunkline, target: #{inspect(target)}` is unknown: use one of #{targets()}")
  end

  defp targets, do: Enum.map_join(Keyword.keys(@packages), ", ", &inspect/1)

  @doc "The binary for this machine; `nil` where Trunkline doesn't run."
  def here(system \\ :os.type(), architecture \\ :erlang.system_info(:system_architecture)) do
    case {system, to_string(architecture)} do
      {{:unix, :linux}, "x86_64" <> _} -> :amd64
      {{:unix, :linux}, "aarch64" <> _} -> :arm64
      {{:unix, :darwin}, "aarch64" <> _} -> :"macos-arm64"
      {{:unix, :darwin}, "x86_64" <> _} -> :"macos-amd64"
      _ -> nil
    end
  end

  @doc "The applications that may have a binary as `priv/trunkline`. A package that is not from Hex has it itself."
  @spec applications() :: [atom()]
  def applications, do: [:trunkline | Keyword.values(@packages)]

  @doc "Whether this package is from Hex."
  @spec packed?() :: boolean()
  def packed?, do: @packed

  @doc "The binary for this machine in one of `applications/0`, if there is one. It needs no Mix."
  @spec bundled() :: Path.t() | nil
  def bundled do
    folders = for app <- @own ++ [@packages[here()]], app, do: :code.priv_dir(app)
    Enum.find(for(folder when is_list(folder) <- folders, do: Path.join(folder, "trunkline")), &File.exists?/1)
  end

  @doc "The file for `target`, if the release files are in a folder with an absolute path and have it."
  @spec local(atom()) :: Path.t() | nil
  def local(target) do
    path = Path.join(setting() || beside(), "trunkline-#{target}")
    if Path.type(path) == :absolute and File.exists?(path), do: path
  end

  @doc "Whether the release step fetches the binary, from a place that the compiler doesn't read."
  @spec fetched_by_step?() :: boolean()
  def fetched_by_step?, do: setting() != nil and Path.type(setting()) != :absolute

  @doc "Whether cargo is the only source of the binary for `target`."
  @spec from_cargo?(atom()) :: boolean()
  def from_cargo?(target) do
    target != nil and target == here() and setting() == nil and local(target) == nil and Cargo.git_dependency?()
  end

  @doc "The folder that has this package as `elixir`."
  @spec checkout() :: Path.t()
  def checkout, do: Path.expand("..", Map.get(Mix.Project.deps_paths(), :trunkline, File.cwd!()))

  @doc "The path of the binary for `target`. It is built or fetched unless it is there. It raises unless `check/2` passes."
  @spec install(atom()) :: Path.t()
  def install(target) do
    path = if from_cargo?(target), do: build(target), else: fetch(target)

    case check(path, target) do
      :ok -> path
      {:error, why} -> Mix.raise(why)
    end
  end

  @doc "Whether `path`, the binary for `target`, speaks this package's protocol. Otherwise its nodes would join no cluster."
  @spec check(Path.t(), atom()) :: :ok | {:error, String.t()}
  def check(path, target) do
    {needed, found} = {Agent.protocol(), Agent.protocol(path)}

    if found == needed do
      :ok
    else
      has = if found, do: "has protocol #{found}", else: "has no protocol number"

      {:error,
       "trunkline: the binary is of another version: it #{has}, and this package needs #{needed} · #{fix(target)}"}
    end
  end

  # Where the binary is from, and how to replace it.
  defp fix(target) do
    cond do
      from_cargo?(target) ->
        "the build of #{checkout()} · undo any changes there, delete Trunkline's cache and _build, and build again"

      package(target) ->
        "the package #{@packages[target]} · remove any override of it, and run `mix deps.update trunkline`"

      true ->
        "#{Path.join(address(), "trunkline-#{target}")} · replace it with the binary of this package's commit, " <>
          "and update SHA256SUMS or `sha256:`"
    end
  end

  # A node finds the binary there.
  defp build(target) do
    path = Application.app_dir(:trunkline, "priv/trunkline")

    unless built?(path, target) do
      case Cargo.build(checkout(), target) do
        {:ok, binary} -> copy_built!(binary, path, target)
        {:error, why} -> Mix.raise("trunkline: cannot build the binary: #{why}")
      end
    end

    path
  end

  @doc "As `install/1`, for release files and Hex packages, and without `check/2`."
  @spec fetch(atom()) :: Path.t()
  def fetch(target) do
    file = "trunkline-#{target}"
    {source, sum} = source(target, file)
    path = Path.join(Path.dirname(Mix.Project.build_path()), file)

    unless File.exists?(path) and sha256(File.read!(path)) == sum do
      binary = if url?(source), do: Download.get!(source), else: read!(source)

      if sha256(binary) != sum do
        Mix.raise("trunkline: #{source} has another checksum than the pinned one, so it is not installed")
      end

      write!(path, binary)
      IO.puts(:stderr, "trunkline: installed #{Path.relative_to_cwd(path)}")
    end

    path
  end

  @doc "Copies a binary. The one at `to` may be running."
  @spec copy!(Path.t(), Path.t()) :: :ok
  def copy!(from, to), do: write!(to, File.read!(from))

  @doc "Copies the binary that cargo has built from this commit, and records that."
  @spec copy_built!(Path.t(), Path.t(), atom()) :: :ok
  def copy_built!(binary, copy, target) do
    content = File.read!(binary)
    write!(copy, content)
    File.write!(record_path(copy), record(content, target))
  end

  @doc """
  Whether `copy` is the binary of this commit for `target`. A `_build` may come from another commit
  or machine: Elixir 1.14 doesn't empty it.
  """
  @spec built?(Path.t(), atom()) :: boolean()
  def built?(copy, target) do
    with {:ok, recorded} <- File.read(record_path(copy)),
         {:ok, content} <- File.read(copy),
         true <- recorded == record(content, target) do
      # A CI cache may lose the execute bit.
      File.chmod(copy, 0o755)
      true
    else
      _ -> false
    end
  end

  # Beside priv/, so that no release contains it.
  defp record_path(copy), do: Path.expand("../../binary.built", copy)

  # It has the checksum because an older package replaces the copy and leaves the record.
  defp record(content, target) do
    case Cargo.key(checkout(), target) do
      {:ok, key} -> "#{key} #{sha256(content)}\n"
      {:error, _} -> nil
    end
  end

  # The binary's URL or path, and its checksum. mix.lock pins the binary of a package.
  defp source(target, file) do
    if package = package(target) do
      path = Path.join(package, "priv/trunkline")
      {path, Application.get_env(:trunkline, :sha256, [])[target] || sha256(read!(path))}
    else
      from = address()
      {Path.join(from, file), checksum(target, file, from)}
    end
  end

  defp package(target), do: unless(setting(), do: Mix.Project.deps_paths()[@packages[target]])

  defp address do
    cond do
      address = setting() -> address
      File.exists?(beside()) -> beside()
      true -> Mix.raise("trunkline: config/config.exs doesn't say where the release files are:\n\n" <> @example)
    end
  end

  defp setting do
    settings = [System.get_env("TRUNKLINE_RELEASE"), Application.get_env(:trunkline, :release)]
    Enum.find(settings, &(&1 not in [nil, ""]))
  end

  # A clone of Trunkline and a project's vendor/trunkline have the release files beside this package.
  defp beside, do: Path.join(checkout(), "dist/release")

  # What a URL answers is checked against the project or this package, never against the same server.
  defp checksum(target, file, from) do
    pinned = Application.get_env(:trunkline, :sha256, [])
    published = Application.app_dir(:trunkline, "priv/SHA256SUMS")

    cond do
      pinned != [] -> pinned[target] || Mix.raise("trunkline: `sha256:` in config/config.exs has no #{target}")
      File.exists?(published) -> listed(published, file)
      url?(from) -> Mix.raise("trunkline: config/config.exs has no checksum for #{from}:\n\n" <> @example)
      true -> listed(Path.join(from, "SHA256SUMS"), file)
    end
  end

  # Git on Windows may check the file out with CRLF.
  defp listed(sums, file) do
    case Regex.run(~r/^([0-9a-f]{64})  #{file}\r?$/m, read!(sums)) do
      [_, sum] -> sum
      nil -> Mix.raise("trunkline: #{sums} has no #{file}")
    end
  end

  defp url?(address), do: address =~ ~r{^https?://}

  defp sha256(binary), do: Base.encode16(:crypto.hash(:sha256, binary), case: :lower)

  defp read!(path) do
    case File.read(path) do
      {:ok, content} -> content
      {:error, reason} -> Mix.raise("trunkline: cannot read #{path}: #{:file.format_error(reason)}")
    end
  end

  # Renamed when complete: the old one may be running, and Linux then refuses to write to it.
  defp write!(path, binary) do
    new = "#{path}.#{System.pid()}"
    File.mkdir_p!(Path.dirname(path))
    File.write!(new, binary)
    File.chmod!(new, 0o755)
    File.rename!(new, path)
  end
end
