defmodule Trunkline.MixProject do
  use Mix.Project

  @version "0.1.0"

  # Only the package for Hex has this file. It holds the repository's address, or nothing while that is unknown.
  @packed Path.join(__DIR__, "packed.txt")

  def project do
    note_mix_env()

    [
      app: :trunkline,
      version: @version,
      elixir: "~> 1.14",
      description: "Puts Trunkline into releases: their nodes find each other and form one cluster",
      source_url: repository(),
      package: [
        licenses: ["MIT", "Apache-2.0"],
        links: if(repository(), do: %{"Source" => repository()}, else: %{}),
        files: ~w(lib priv mix.exs packed.txt README.md LICENSE-MIT LICENSE-APACHE .formatter.exs)
      ],
      docs: [main: "readme", extras: ["README.md"], source_url_pattern: source_url_pattern()],
      compilers: compilers(),
      deps: if(File.exists?(@packed), do: deps(Mix.env()), else: [])
    ]
  end

  def application do
    [
      # A release has the optional ones when another application does. Telemetry then starts first.
      # Only the download needs the others.
      extra_applications: [
        :logger,
        crypto: :optional,
        inets: :optional,
        public_key: :optional,
        ssl: :optional,
        telemetry: :optional
      ],
      mod: {Trunkline.Application, []}
    ]
  end

  # Mix gives each partition that compiles dependencies a MIX_ENV, also where a task has only preferred it.
  # It loads this file before it starts them, so they inherit what the user has set. Our compiler reads that.
  defp note_mix_env do
    partition? = ~c"Mix.Tasks.Deps.Partition.client" in :init.get_plain_arguments()

    if System.get_env("MIX_OS_DEPS_COMPILE_PARTITION_COUNT") && not partition?,
      do: System.put_env("TRUNKLINE_GIVEN_MIX_ENV", System.get_env("MIX_ENV", "dev"))
  end

  # Mix takes a dependency for compiled once :app has run, so a failed build of the binary must come before it.
  defp compilers, do: (Mix.compilers() -- [:app]) ++ [:trunkline, :app]

  # The docs are built before the binaries of this version are published.
  defp deps(:docs), do: [{:ex_doc, "~> 0.34", only: :docs, runtime: false}]

  # Hex has no dependency by platform. It fetches all three binaries, and a release gets the one for this machine.
  defp deps(_env) do
    binaries = [:trunkline_linux_amd64, :trunkline_linux_arm64, :trunkline_macos_arm64]
    for app <- binaries, do: {app, "== #{@version}", runtime: app == binary_here()}
  end

  defp binary_here do
    case {:os.type(), to_string(:erlang.system_info(:system_architecture))} do
      {{:unix, :linux}, "x86_64" <> _} -> :trunkline_linux_amd64
      {{:unix, :linux}, "aarch64" <> _} -> :trunkline_linux_arm64
      {{:unix, :darwin}, "aarch64" <> _} -> :trunkline_macos_arm64
      _ -> nil
    end
  end

  defp repository do
    address = if File.exists?(@packed), do: String.trim(File.read!(@packed))
    if address != "", do: address
  end

  # The package is a folder of the repository.
  defp source_url_pattern do
    if repository(), do: "#{repository()}/blob/v#{@version}/elixir/%{path}#L%{line}"
  end
end
