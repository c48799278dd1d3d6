defmodule Trunkline.NodePort do
  @moduledoc false
  # The port of a node that EPMD need not know, on its way to the agent.
  # crates/agent/src/configuration/node.rs is the other end.

  # In milliseconds. EPMD is on this host.
  @limit 1_000

  @doc "The value for `TRUNKLINE_NODE_PORT`, or `nil` where EPMD gives the port."
  @spec text() :: String.t() | nil
  def text do
    cond do
      not Node.alive?() -> nil
      :net_kernel.epmd_module() == :erl_epmd -> fixed()
      true -> of_own_module()
    end
  end

  @doc "The value for `ERL_EPMD_PORT`. OTP reads only the flag, which `erl` makes from that variable at its start."
  @spec of_epmd() :: charlist()
  def of_epmd do
    case :init.get_argument(:epmd_port) do
      {:ok, [[port | _] | _]} -> port
      _ -> ~c"4369"
    end
  end

  # The agent sees neither `--erl` nor `sys.config`.
  defp fixed do
    {:ok, port} = :erl_epmd.listen_port_please(~c"", ~c"")
    if port != 0, do: Integer.to_string(port)
  end

  defp of_own_module do
    with [port | _] <- listening(),
         false <- registered?(port) do
      Integer.to_string(port)
    else
      _ -> nil
    end
  end

  # OTP has no function for this, and the module need not know the port. OTP 25 to 29 keep these records, also with TLS.
  defp listening do
    for field when is_list(field) <- Tuple.to_list(:sys.get_state(:net_kernel)),
        {:listen, _socket, _acceptor, {:net_address, {_ip, port}, _host, _protocol, _family}, _module} <- field,
        port in 1..65_535,
        do: port
  catch
    _kind, _reason -> []
  end

  # A module may wrap EPMD. Commands then ask EPMD for the ports of all members.
  defp registered?(port) do
    [name | _] = node() |> Atom.to_string() |> String.split("@")
    match?({:port, ^port, _}, :erl_epmd.port_please(to_charlist(name), {127, 0, 0, 1}, @limit))
  end
end
