defmodule Trunkline do
  @moduledoc """
  Joins the nodes of your application into one cluster, in place of `DNSCluster` or `Cluster.Supervisor`.

  An *agent* runs beside the node, as a process of the operating system. It finds the peers, has the
  node connect to them, and logs why when it can't.

  ## The child

  Add this line to `config/config.exs`, so that no agent starts before the child:

      config :trunkline, start: :child

  Then put the child into your supervision tree, with a DNS name that resolves to all your hosts. It takes the place
  of `DNSCluster`:

      children = [
        {Trunkline, query: Application.get_env(:my_app, :dns_cluster_query) || :ignore},
        {Phoenix.PubSub, name: MyApp.PubSub},
        {Trunkline.Singleton, MyApp.Counter},
        MyAppWeb.Endpoint
      ]

  The next child starts when the node has met its peers and knows their `:global` names, or after 5 s. So children
  above it start before the node has peers, and children below it start with them.
  [The place in the tree](../docs/boot.md#the-place-in-the-tree) says which child goes where.

  `Trunkline.Singleton` runs a child on one node of the cluster.
  With `:ignore`, as in development and tests, no agent starts.

  The child also takes libcluster's topologies. `child_spec/1` has all options.

      {Trunkline, topologies: topologies, name: Cluster.Supervisor}

  All nodes need the same `RELEASE_COOKIE`, and names such as `my_app@10.0.0.5`. If yours have no names
  yet, add the release step `release/1`. It reads `DNS_CLUSTER_QUERY` and `config :trunkline, topologies:`,
  but not the child's options.

  ## The status

  `status/0` says which peers are connected, and why the others are not:

      {:ok, status} = Trunkline.status()
      status.links
      #=> ["my_app@10.0.0.6"]

      for topology <- status.topologies, %{reason: %{code: code}} = peer <- topology.peers, do: {peer.node, code}
      #=> [{"my_app@10.0.0.7", "cookie_mismatch"}]

  ## Telemetry

  If your release has `:telemetry`, the package emits these events. Each has the measurement `%{count: 1}`,
  and its metadata are strings, except for the boolean `planned`. `subject` is `nil` for the local node.

  | event | when | metadata |
  |---|---|---|
  | `[:trunkline, :peer, :connected]` | a link to a listed peer is up | `node` |
  | `[:trunkline, :peer, :lost]` | that link has ended, and the peer should still be connected | `node`, `reason`, `planned` |
  | `[:trunkline, :peer, :failed]` | a peer can't be connected; once for each cause | `node`, `reason`, `message` |
  | `[:trunkline, :alarm, :raised]`, `[:trunkline, :alarm, :cleared]` | an alarm begins or ends | `code`, `text`, `subject` |

  For example, count the lost links with `Telemetry.Metrics`:

      counter("trunkline.peer.lost.count", tags: [:node])

  A handler that is attached after the child misses the first links, so read `status/0` there.
  """

  alias Trunkline.{Binary, Steps, Topologies}

  @path ~S'export PATH="$RELEASE_ROOT/bin:$PATH"'
  # Mix also takes a cookie that the script assigns without exporting it. `--with-cookie` would replace that one.
  @cookie "export RELEASE_COOKIE # for trunkline env"
  @config ~S'export TRUNKLINE_CONFIG="${TRUNKLINE_CONFIG:-$RELEASE_ROOT/trunkline.toml}"'
  @name ~S'eval "$(trunkline env --with-cookie)"'

  @typedoc """
  The main keys of `status/0`. `links` has all visible nodes that are connected, and `unlisted` those that the agent had forgotten.
  """
  @type status :: %{
          :version => String.t(),
          :uptime_ms => non_neg_integer(),
          :node => %{:name => String.t(), :attached => boolean(), :reason => reason() | nil, optional(atom()) => term()},
          :topologies => [topology()],
          :links => [String.t()],
          :unlisted => [peer()],
          :first_round_ended => boolean(),
          :standing => String.t(),
          :health => map(),
          optional(atom()) => term()
        }

  @typedoc "A topology. Its `state` is `active` or `off`, and `listed` counts this node too."
  @type topology :: %{
          :name => String.t(),
          :strategy => String.t(),
          :state => String.t(),
          :listed => non_neg_integer(),
          :peers => [peer()],
          optional(atom()) => term()
        }

  @typedoc "A peer. Its `state` is `connected` while the link is up."
  @type peer :: %{:node => String.t(), :state => String.t(), :reason => reason() | nil, optional(atom()) => term()}

  @typedoc "Why a node is not connected, and the fix."
  @type reason :: %{:code => String.t(), :text => String.t(), :cure => String.t(), optional(atom()) => term()}

  @doc """
  A child in place of `DNSCluster` or `Cluster.Supervisor`. The agent starts there, and the next
  child starts after the first round of connects.

      {Trunkline, query: Application.get_env(:my_app, :dns_cluster_query) || :ignore}
      {Trunkline, topologies: topologies, name: Cluster.Supervisor}

  It needs `config :trunkline, start: :child` in `config/config.exs`, so that no agent starts
  before it. Without that line, or with a mistake in its options, the child fails to start. So does
  a child with a topology in a release that has no binary for its system.

  ## Options

    * `:query` - as for `DNSCluster`, whose other options may stand beside it. `:ignore`, `nil`,
      `""` and `[]` start no agent.
    * `:topologies` - in libcluster's shape, in place of `:query`. `[]` starts no agent.
    * `:name` - the child's id, which tells several children apart. It also names the topology of
      `:query`, which otherwise has the application's name.

  The child leaves no process in your tree, so `Supervisor.terminate_child/2` doesn't stop the agent.
  """
  @spec child_spec(keyword()) :: Supervisor.child_spec()
  def child_spec(options) do
    name = if Keyword.keyword?(options), do: options[:name]
    %{id: name || __MODULE__, start: {Trunkline.Child, :start, [fn -> options end]}}
  end

  @doc """
  Checks the options of [the child](`child_spec/1`) before a deploy. An error has the text that would stop the boot.
  The boot's warnings about these options go to the log.

      assert Trunkline.check(query: "web.internal") == :ok

  It needs no distribution, starts no agent and sends no request, so it works in `bin/my_app eval` and in ExUnit.
  It does need the binary, and the variables and files that the options name. Without a binary the error says how to get one.
  """
  @spec check(keyword()) :: :ok | {:error, String.t()}
  defdelegate check(options), to: Trunkline.Child

  @doc """
  The status of this node's agent: a map with the keys of `trunkline status --json`, as atoms. Names of nodes are strings.

  Returns `{:error, :no_agent}` where the package runs no agent, as in `mix test`, and `{:error, :timeout}` after 5 s without an answer.
  """
  @spec status() :: {:ok, status()} | {:error, :no_agent | :timeout}
  def status, do: Trunkline.Agent.call(:status, 5_000)

  @doc """
  Emits the `:telemetry` event `[:trunkline, :cluster]`, with the numbers of peers, failing sources and alarms. Give
  `{Trunkline, :measure, []}` to `telemetry_poller`.

  It emits nothing where the package has started no agent, as in `mix test`. If the agent has ended, or doesn't answer
  within 2 s, the only measurement is `attached: 0`.
  """
  @spec measure() :: :ok
  def measure do
    case Trunkline.Agent.call(:figures, 2_000) do
      {:ok, figures} -> Trunkline.Events.execute([:cluster], figures, %{})
      {:error, :timeout} -> Trunkline.Events.execute([:cluster], %{attached: 0}, %{})
      {:error, _} -> :ok
    end
  end

  @doc """
  Waits until the first round of connects has ended, for at most `timeout` milliseconds. The peers that run are then in `Node.list/0`,
  and `:global` has their names.

  Returns `{:error, :no_agent}` at once where the package runs no agent, as in `mix test`.
  """
  @spec await(timeout()) :: :ok | {:error, :no_agent | :timeout}
  def await(timeout \\ 5_000) when timeout in 0..0xFFFFFFFF or timeout == :infinity do
    Trunkline.Agent.call(:await, timeout)
  end

  @doc """
  The release step. It comes after `:assemble`, and before `:tar`.

    * The binary becomes `bin/trunkline` of the release, and `env.sh` puts that folder on the `PATH`.
    * `env.sh` ends with `eval "$(trunkline env --with-cookie)"`, which names the node, and gives `remote`, `rpc` and `stop`
      its cookie. If the project's `rel/env.sh.eex` calls `trunkline env`, that line stays the only one. It gets `--with-cookie`
      unless the script sets `RELEASE_COOKIE`.
    * `trunkline.toml` in the release (`rel/overlays/trunkline.toml` in the project) becomes the configuration.
    * Without `RELEASE_NODE`, a start runs `runtime.exs` once more to find the name, if that file mentions `:trunkline` or
      another file has `config :trunkline, topologies: …`.

  A release that is built on macOS or Windows stays as it is, unless `config :trunkline, target: …` names a binary.
  """
  @spec release(Mix.Release.t()) :: Mix.Release.t()
  def release(%Mix.Release{} = release) do
    Steps.check!(release)

    if target = Binary.target() do
      binary = Binary.install(target)
      Binary.copy!(binary, Path.join(release.path, "bin/trunkline"))
      remove_copies(release)
      env_sh = Path.join(release.version_path, "env.sh")
      config = if File.exists?(Path.join(release.path, "trunkline.toml")), do: [@config], else: []
      File.write!(env_sh, complete(File.read!(env_sh), config ++ ask(release)))
    else
      Mix.shell().info(
        "trunkline: nothing is added to this release: on this system, set `config :trunkline, target: …`"
      )
    end

    release
  end

  defp remove_copies(release) do
    for app <- Binary.applications(), properties = release.applications[app] do
      File.rm(Path.join(release.path, "lib/#{app}-#{properties[:vsn]}/priv/trunkline"))
    end
  end

  # The line that lets the command ask the release for its topologies. crates/cli/src/import/asking.rs reads it.
  defp ask(release) do
    may_have = Topologies.possible?(Path.join(release.version_path, "runtime.exs"))
    line = ~s'export TRUNKLINE_ASK_RELEASE="$RELEASE_ROOT/bin/#{release.name}"'
    if may_have and release.applications[:trunkline] != nil, do: [line], else: []
  end

  # The project's own lines stand between ours: they may call `trunkline env`, and it keeps what they set.
  defp complete(env_sh, config) do
    first = for line <- [@path, @cookie | config], not String.contains?(env_sh, line), do: [line, "\n"]
    last = if env_sh =~ ~r/^[^#\n]*trunkline env/m, do: [], else: ["\n", @name, "\n"]
    [first, with_cookie(env_sh), last]
  end

  # A script that sets the cookie may do so after its call, and only where the variable isn't set yet.
  defp with_cookie(env_sh) do
    if env_sh =~ ~r/^[^#\n]*(--with-cookie|RELEASE_COOKIE:?=)/m,
      do: env_sh,
      else: Regex.replace(~r/^[^#\n]*eval "\$\(trunkline env\b/m, env_sh, "\\0 --with-cookie")
  end
end
