%% Returns whether the linked node `Node` answers over its link, or its host answers an attempt to open a TCP connection, if only
%% with a refusal. Its kernel does so while the node is frozen, but a firewall may admit no new connection. If that can't be found
%% out, the host counts as answering. The call has a process of its own, because a full link suspends the sender.
try
    {ok, Address} = net_kernel:node_info(Node, address),
    {Ip, _} = element(2, Address),
    Port = case {erl_epmd:listen_port_please("", ""), init:get_argument(epmd_port)} of
        {{ok, Fixed}, _} when Fixed > 0 -> Fixed;
        {_, {ok, [[Epmd | _] | _]}} -> list_to_integer(Epmd);
        _ -> 4369
    end,
    End = erlang:monotonic_time(millisecond) + 1500,
    Call = erpc:send_request(node(), rpc, call, [Node, erlang, node, [], 1500]),
    case gen_tcp:connect(Ip, Port, [], 1500) of
        {ok, Socket} -> gen_tcp:close(Socket), true;
        {error, Why} -> not lists:member(Why, [timeout, etimedout, ehostunreach, enetunreach])
    end orelse case catch erpc:receive_response(Call, max(0, End - erlang:monotonic_time(millisecond))) of
        {badrpc, Failure} -> not lists:member(Failure, [timeout, nodedown]);
        Answer -> Answer =:= Node
    end
catch
    _:_ -> lists:member(Node, nodes())
end.
