defmodule Trunkline.Topologies do
  @moduledoc false
  # `config :trunkline, topologies:` on its way to the command. crates/cli/src/import/application.rs is the other end.
  # Topologies may hold tokens. So no process keeps them in its state or its start arguments, which a crash would log.

  @spec configured?() :: boolean()
  def configured?, do: get() != []

  @spec line() :: String.t()
  def line, do: "term:" <> Base.encode64(:erlang.term_to_binary(get()))

  @doc "`trunkline env` calls this through `bin/my_app eval`, because the node's name depends on the topologies."
  @spec print() :: :ok
  def print do
    Application.load(:trunkline)
    # runtime.exs may have printed a part of a line.
    IO.puts(["\n", line()])
  end

  defp get do
    if Application.get_env(:trunkline, :agent) == false,
      do: [],
      else: Application.get_env(:trunkline, :topologies) || []
  end
end
