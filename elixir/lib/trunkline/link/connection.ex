defmodule Trunkline.Link.Connection do
  @moduledoc false
  # Does for the agent's link what the VM does for a real one: spawns, messages, monitors and ticks.
  # Each of the agent's pids in the arguments of a spawn is replaced by a `StandIn`.

  import Bitwise

  require Trunkline.Log, as: Log

  alias Trunkline.Link.{Handshake, StandIn}

  # The control messages of the distribution protocol that this link has.
  @send 2
  @exit 3
  @reg_send 6
  @monitor 19
  @demonitor 20
  @down 21
  @spawn 29
  @spawned 31

  # The first byte of a packet without an atom cache.
  @pass_through 112

  # As in the VM, a link ends after this many ticks without a packet.
  @silent_ticks 4

  # `kernel` monitors `net_kernel`. `silent` counts the ticks since the last packet.
  # `monitors` maps our references to the agent's monitors, and `stand_ins` its pids to local ones.
  defstruct [:socket, :agent, :kernel, silent: 0, monitors: %{}, stand_ins: %{}]

  @doc "Serves `socket` in the calling process, which ends with it."
  @spec run(:gen_tcp.socket(), String.t()) :: :error
  def run(socket, secret) do
    # A real link doesn't wait in the run queue either.
    Process.flag(:priority, :high)

    with {:ok, agent} <- Handshake.accept(socket, secret) do
      tick = tick()
      :inet.setopts(socket, packet: 4, active: true, send_timeout: @silent_ticks * tick)
      :net_kernel.monitor_nodes(true, node_type: :hidden)
      Process.send_after(self(), {:tick, tick}, tick)
      await(%__MODULE__{socket: socket, agent: agent, kernel: Process.monitor(:net_kernel)})
    end
  end

  @spec wake(%__MODULE__{}) :: no_return()
  def wake(link), do: receive(do: (message -> message |> handle(link) |> await()))

  # A hot upgrade kills a process that waits in old code, and spares one that hibernates.
  @spec await(%__MODULE__{}) :: no_return()
  defp await(link), do: Process.hibernate(__MODULE__, :wake, [link])

  # In milliseconds.
  defp tick do
    case :net_kernel.get_net_ticktime() do
      {:ongoing_change_to, seconds} -> div(seconds * 1000, @silent_ticks)
      :ignored -> exit(:normal)
      seconds -> div(seconds * 1000, @silent_ticks)
    end
  end

  defp handle({:tcp, _, ""}, link), do: %{link | silent: 0}

  defp handle({:tcp, _, <<@pass_through, terms::binary>>}, link) do
    {control, used} = :erlang.binary_to_term(terms, [:used])
    rest = binary_part(terms, used, byte_size(terms) - used)
    control(control, rest != "" && :erlang.binary_to_term(rest), %{link | silent: 0})
  end

  defp handle({:tcp_closed, _}, _link), do: exit(:normal)
  defp handle({:DOWN, kernel, _, _, _}, %{kernel: kernel}), do: exit(:normal)
  defp handle({:nodeup, _, _}, link), do: if(Handshake.other_agent?(), do: exit(:normal), else: link)

  # Peers must not count on a frozen agent.
  defp handle({:tick, _}, %{silent: @silent_ticks}), do: exit(:normal)

  defp handle({:tick, tick} = next, link) do
    Process.send_after(self(), next, tick)
    write_packet(%{link | silent: link.silent + 1}, "")
  end

  defp handle({:DOWN, ref, _, _, reason}, %{monitors: monitors} = link) when is_map_key(monitors, ref) do
    {{from, to, id}, monitors} = Map.pop(monitors, ref)
    write(%{link | monitors: monitors}, [{@down, to, from, id, reason}])
  end

  # After a stand-in was killed, the agent must attach again.
  defp handle({:DOWN, _, _, pid, _}, link), do: if(pid in Map.values(link.stand_ins), do: exit(:normal), else: link)

  defp handle({:message, to, message}, link) when is_pid(to), do: write(link, [{@send, :"", to}, message])
  defp handle({:exit, to, from, reason}, link), do: write(link, [{@exit, from, to, reason}])

  # crates/agent/src/events/ask.erl sends this, in commands of all versions.
  defp handle({:message, name, message}, link), do: write(link, [{@reg_send, self(), :"", name}, message])

  # What the agent's calls print is dropped.
  defp handle({:io_request, from, tag, _}, link) do
    send(from, {:io_reply, tag, :ok})
    link
  end

  defp handle(_message, link), do: link

  defp control({@spawn, id, from, leader, {module, function, _}, options}, args, link) do
    {args, link} = localize(args, link)
    {linked, link} = if :link in options, do: localize(from, link), else: {nil, link}
    leader = if node(leader) == node(), do: leader, else: self()
    priority = for {:priority, _} = it <- options, do: it

    try do
      Process.spawn(fn -> start(leader, linked, module, function, args) end, [:monitor | priority])
    rescue
      SystemLimitError -> write(link, [{@spawned, id, from, 0, :system_limit}])
    else
      {pid, ref} ->
        flags = if(linked, do: 1, else: 0) ||| if(:monitor in options, do: 2, else: 0)
        link = if :monitor in options, do: put_in(link.monitors[ref], {from, pid, id}), else: link
        write(link, [{@spawned, id, from, flags, pid}])
    end
  end

  defp control({@send, _, to}, message, link) do
    send(to, message)
    link
  end

  defp control({@monitor, from, to, id}, _, link), do: put_in(link.monitors[Process.monitor(to)], {from, to, id})

  defp control({@demonitor, from, to, id}, _, link) do
    refs = for {ref, {^from, ^to, ^id}} <- link.monitors, Process.demonitor(ref), do: ref
    %{link | monitors: Map.drop(link.monitors, refs)}
  end

  defp control({@down, remote, _, _, reason}, _, link) do
    {local, stand_ins} = Map.pop(link.stand_ins, remote)
    if local, do: StandIn.stop(local, reason)
    %{link | stand_ins: stand_ins}
  end

  # The stand-in's end tells the linked process.
  defp control({@exit, _, _, _}, _, link), do: link

  defp control(control, _, link) do
    Log.error("trunkline: the agent's link has no control message #{elem(control, 0)} · #{node()} · report this")
    link
  end

  defp start(leader, linked, module, function, args) do
    try do
      Process.group_leader(self(), leader)
      if linked, do: Process.link(linked)
    catch
      :error, _ -> exit(:noconnection)
    end

    apply(module, function, args)
  end

  defp localize(pid, %{stand_ins: all} = link) when is_pid(pid) and is_map_key(all, pid), do: {all[pid], link}

  defp localize(pid, %{agent: agent} = link) when is_pid(pid) and node(pid) == agent do
    local = StandIn.start(pid)
    {local, write(put_in(link.stand_ins[pid], local), [{@monitor, self(), pid, make_ref()}])}
  end

  defp localize([head | tail], link) do
    {head, link} = localize(head, link)
    {tail, link} = localize(tail, link)
    {[head | tail], link}
  end

  defp localize(tuple, link) when is_tuple(tuple) do
    {list, link} = localize(Tuple.to_list(tuple), link)
    {List.to_tuple(list), link}
  end

  defp localize(map, link) when is_map(map) do
    {list, link} = localize(:maps.to_list(map), link)
    {:maps.from_list(list), link}
  end

  defp localize(term, link), do: {term, link}

  defp write(link, terms), do: write_packet(link, [@pass_through | Enum.map(terms, &:erlang.term_to_binary/1)])

  defp write_packet(link, bytes), do: if(:gen_tcp.send(link.socket, bytes) == :ok, do: link, else: exit(:normal))
end
