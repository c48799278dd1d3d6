defmodule Trunkline.Topologies do
  @moduledoc false
  # `config :trunkline, topologies:` on its way to the command. crates/cli/src/import/application.rs is the other end.
  # Topologies may hold tokens. So no process keeps them in its state or its start arguments, which a crash would log.

  @spec configured?() :: boolean()
  def configured?, do: get() != []

  @doc "Whether there are topologies, or the file `runtime` may add some. Only running that file can tell."
  @spec possible?(Path.t()) :: boolean()
  def possible?(runtime) do
    configured?() or (File.exists?(runtime) and String.contains?(File.read!(runtime), ":trunkline"))
  end

  @doc "Whether the key is there without a topology, which switches libcluster off."
  @spec empty?() :: boolean()
  def empty?, do: Application.fetch_env(:trunkline, :topologies) != :error and not configured?()

  @spec line() :: String.t()
  def line, do: "term:" <> Base.encode64(:erlang.term_to_binary(get()))

  @doc "The command calls this through `bin/my_app eval` or `mix run`, to learn the topologies outside of the node."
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
