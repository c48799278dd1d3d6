defmodule Trunkline.Cargo do
  @moduledoc false
  # Builds the binary for this machine from the checkout of a git dependency.

  alias Trunkline.Cache

  # The flags for glibc in xtask/src/dist/binary.rs.
  @static ~w(--cfg getrandom_backend="linux_getrandom" -C target-feature=+crt-static -C relocation-model=static)

  @without_git "if your builder strips .git, as Nix does, make the release files with `cargo xtask dist`, and name " <>
                 "their folder by an absolute path in TRUNKLINE_RELEASE; otherwise run `mix deps.get`"

  @doc "Whether the project takes this package from git. It works in the project and in the package's compiler."
  @spec git_dependency?() :: boolean()
  def git_dependency?, do: (Mix.Project.deps_scms()[:trunkline] || Mix.Project.config()[:build_scm]) == Mix.SCM.Git

  @doc "The binary of an earlier build of this commit. It calls no cargo."
  @spec cached(Path.t(), atom()) :: Path.t() | nil
  def cached(checkout, target) do
    case key(checkout, target) do
      {:ok, key} -> Cache.get(key)
      {:error, _} -> nil
    end
  end

  @doc "The binary, or what this machine lacks to build it and what to do. It raises when cargo fails."
  @spec build(Path.t(), atom()) :: {:ok, Path.t()} | {:error, String.t()}
  def build(checkout, target) do
    with {:ok, key} <- key(checkout, target),
         nil <- Cache.get(key),
         {:ok, needed} <- needed_version(checkout),
         {:ok, triple} <- toolchain(checkout, needed) do
      {:ok, Cache.put_new(key, &run(checkout, triple, &1))}
    else
      {:error, _} = error -> error
      binary -> {:ok, binary}
    end
  end

  @doc "The commit and the target, which name a binary."
  @spec key(Path.t(), atom()) :: {:ok, String.t()} | {:error, String.t()}
  def key(checkout, target) do
    case commit(checkout) do
      nil -> {:error, "git can't read the commit of #{checkout} · " <> @without_git}
      commit -> {:ok, "#{commit}-#{target}"}
    end
  end

  defp commit(checkout) do
    if text = output("git", ["--git-dir=.git", "rev-parse", "HEAD"], checkout), do: String.trim(text)
  end

  defp needed_version(checkout) do
    with {:ok, manifest} <- File.read(Path.join(checkout, "crates/cli/Cargo.toml")),
         [_, version] <- Regex.run(~r/^rust-version = "(\d+\.\d+)/m, manifest) do
      {:ok, version}
    else
      _ ->
        {:error,
         "the checkout lacks the Rust source · write subdir: in place of sparse: in mix.exs, and run `mix deps.get`"}
    end
  end

  defp toolchain(checkout, needed) do
    case Regex.run(~r/^release: (\d+\.\d+).*^host: (\S+)/ms, output("cargo", ["-vV"], checkout) || "") do
      nil ->
        {:error, without_cargo(System.find_executable("cargo"), needed)}

      [_, version, triple] ->
        if Version.compare(version <> ".0", needed <> ".0") == :lt,
          do:
            {:error,
             "Rust #{version} is too old · use #{needed} or newer: run `rustup update`, and set RUSTUP_TOOLCHAIN=stable if you pin one"},
          else: {:ok, triple}
    end
  end

  defp without_cargo(nil, needed) do
    "cargo is not on the PATH · install Rust #{needed} or newer (https://rustup.rs), or " <>
      Trunkline.Launch.add_to_dockerfile()
  end

  defp without_cargo(path, needed) do
    "#{path} can't be run · `cargo -vV` shows why; install Rust #{needed} or newer for this system, " <>
      "on Alpine with the lines of deps/trunkline/docs/install.md#on-alpine"
  end

  # The arguments and these variables take precedence over the user's variables and .cargo/config.toml.
  # Cargo writes its progress to stderr, which it shares with Mix.
  defp run(checkout, triple, folder) do
    IO.puts(:stderr, "trunkline: building the binary with cargo, once for this commit; that takes several minutes")
    args = ~w(build --locked --profile mix --package trunkline-cli --target #{triple} --target-dir) ++ [folder]
    flags = if triple =~ "linux", do: @static, else: []

    env = [
      {"CARGO_ENCODED_RUSTFLAGS", Enum.join(flags, "\x1F")},
      {"CARGO_BUILD_BUILD_DIR", folder},
      {"TRUNKLINE_BUILD_COMMIT", commit(checkout)}
    ]

    case System.cmd("cargo", args, cd: checkout, env: env, into: IO.stream()) do
      {_, 0} ->
        Path.join([folder, triple, "mix/trunkline"])

      {_, status} ->
        Mix.raise(
          "trunkline: cargo failed with status #{status} · its error is above · " <>
            "the build needs a C compiler, access to crates.io, and on Linux a static C library"
        )
    end
  end

  defp output(program, args, folder) do
    case System.find_executable(program) && System.cmd(program, args, cd: folder) do
      {text, 0} -> text
      _ -> nil
    end
  end
end
