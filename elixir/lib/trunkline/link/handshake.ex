defmodule Trunkline.Link.Handshake do
  @moduledoc false
  # The accepting side of the distribution handshake, with the link's secret in place of the cookie.

  # OTP 26's mandatory flags, a visible node, monitors and spawns. So there is no atom cache and no fragment.
  @flags 0x5_0307_0FBD

  # In milliseconds, for each step.
  @limit 5_000

  # Agents and commands of all versions look for this name.
  @name :trunkline_link

  @doc "Returns the agent's name if it has proved the secret. The caller then has the name `:trunkline_link`."
  @spec accept(:gen_tcp.socket(), String.t()) :: {:ok, node()} | :error
  def accept(socket, secret) do
    challenge = :rand.uniform(0xFFFFFFFF)
    proof = digest(secret, challenge)

    with {:ok, <<?N, _flags::64, _creation::32, size::16, agent::binary-size(size), _::binary>>} <- read(socket),
         :ok <- admit(socket),
         :ok <- :gen_tcp.send(socket, greeting(challenge)),
         {:ok, <<?r, theirs::32, ^proof::binary>>} <- read(socket),
         :ok <- register(),
         :ok <- :gen_tcp.send(socket, [?a, digest(secret, theirs)]) do
      {:ok, String.to_atom(agent)}
    else
      _ -> :error
    end
  end

  @doc "Whether an agent is connected to the node's own port. The VM can't refuse it, so the package's agent gives way."
  @spec other_agent?() :: boolean()
  def other_agent? do
    Enum.any?(Node.list(:hidden), &(Atom.to_string(&1) == "rem-trunkline-#{node()}"))
  end

  defp admit(socket) do
    cond do
      not Node.alive?() -> :error
      other_agent?() -> with :ok <- :gen_tcp.send(socket, "salive"), do: :error
      true -> :gen_tcp.send(socket, "sok")
    end
  end

  defp greeting(challenge) do
    me = Atom.to_string(node())
    <<?N, @flags::64, challenge::32, :erlang.system_info(:creation)::32, byte_size(me)::16, me::binary>>
  end

  # The agent's last link may not have ended yet. It then tries again.
  defp register do
    Process.register(self(), @name)
    :ok
  rescue
    ArgumentError -> :error
  end

  defp digest(secret, challenge), do: :erlang.md5([secret, Integer.to_string(challenge)])

  defp read(socket), do: :gen_tcp.recv(socket, 0, @limit)
end
