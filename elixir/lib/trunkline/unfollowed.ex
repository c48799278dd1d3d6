defmodule Trunkline.Unfollowed do
  @moduledoc false
  # The node's settings that the agent can't follow. docs/identity.md lists all settings.

  require Trunkline.Log, as: Log

  @carriers ~w(inet_tcp inet6_tcp inet_tls inet6_tls)c

  @dialling [:inet_dist_connect_options, :inet_default_connect_options]

  @listening [:inet_dist_listen_options, :inet_default_listen_options]

  # The socket options that choose a connection's path.
  @routing [:ip, :ifaddr, :bind_to_device, :netns]

  @doc "These are no warnings, because most such nodes cluster. The agent warns of what fails."
  @spec log() :: :ok
  def log do
    settings = :init.get_arguments() ++ Application.get_all_env(:kernel) ++ :inet.get_rc()
    for setting <- settings, text = explain(setting), do: Log.info("trunkline: " <> text)
    :ok
  end

  @doc "The line for a flag, a parameter of `:kernel` or an entry of the inet configuration, if it needs one."
  @spec explain(term()) :: String.t() | nil
  def explain({:dist_listen, [~c"false"]}),
    do: "the agent can't attach to a node that doesn't listen · -dist_listen false · remove the flag"

  def explain({:proto_dist, [carrier | _]}) when carrier not in @carriers,
    do: "the agent doesn't use this module · -proto_dist #{carrier} · it must accept plain TCP, or TLS with [node.tls]"

  def explain({:usevc, true}),
    do: "the agent asks name servers over UDP first · usevc in the inet configuration · let UDP through to them"

  def explain({:global_groups, [_ | _]}) do
    "after a lost link the agent joins all visible nodes, also those of other groups · global_groups · " <>
      ~s(if groups must stay apart, set joins = "direct" in [engine] of trunkline.toml)
  end

  def explain({key, [{option, _} | _]})
      when key in @dialling and option in @routing,
      do: "the agent's connections don't use the option #{option} · #{key} · let this host reach the peers without it"

  def explain({key, [{:netns, _} | _]}) when key in @listening,
    do: "the agent doesn't enter the namespace of the option netns · #{key} · start the whole node in it instead"

  def explain({key, [_ | rest]}) when key in @dialling or key in @listening,
    do: explain({key, rest})

  def explain(_setting), do: nil
end
