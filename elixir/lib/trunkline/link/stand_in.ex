defmodule Trunkline.Link.StandIn do
  @moduledoc false
  # A local process in place of one of the agent's. It passes messages and exits on to that process, and ends when it does.
  # Without it, a message to the agent's pid would make the VM dial the agent.

  @doc "The caller monitors it, and gets `{:message, remote, message}` and `{:exit, remote, from, reason}`."
  @spec start(pid()) :: pid()
  def start(remote) do
    owner = self()
    {local, monitor} = Process.spawn(fn -> init(remote, owner) end, [:monitor, priority: :high])

    # No process may link to it before it traps exits.
    receive do
      {:started, ^local} -> local
      {:DOWN, ^monitor, _, _, _} -> exit(:normal)
    end
  end

  @spec stop(pid(), term()) :: term()
  def stop(local, reason), do: send(local, {__MODULE__, reason})

  defp init(remote, owner) do
    Process.flag(:trap_exit, true)
    send(owner, {:started, self()})
    Process.hibernate(__MODULE__, :forward, [remote, owner, Process.monitor(owner)])
  end

  # It hibernates between messages, because a hot upgrade kills a process that waits in old code.
  @spec forward(pid(), pid(), reference()) :: no_return()
  def forward(remote, owner, monitor) do
    receive do
      {__MODULE__, reason} -> exit(reason)
      {:DOWN, ^monitor, _, _, _} -> exit(:noconnection)
      {:EXIT, from, reason} -> send(owner, {:exit, remote, from, with_remote(reason, remote)})
      message -> send(owner, {:message, remote, message})
    end

    Process.hibernate(__MODULE__, :forward, [remote, owner, monitor])
  end

  # The exceptions of the agent's watcher begin with the pid that it was given.
  defp with_remote(reason, remote) when elem(reason, 0) == self(), do: put_elem(reason, 0, remote)
  defp with_remote(reason, _remote), do: reason
end
