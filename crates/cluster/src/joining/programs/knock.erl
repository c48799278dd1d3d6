%% Returns whether the host of the linked node `Node` answers an attempt to open a TCP connection, if only with a refusal. Its
%% kernel does so while the node is frozen. If that can't be found out, the host counts as answering.
try
    {ok, Address} = net_kernel:node_info(Node, address),
    {Ip, _} = element(2, Address),
    Port = case {erl_epmd:listen_port_please("", ""), init:get_argument(epmd_port)} of
        {{ok, Fixed}, _} when Fixed > 0 -> Fixed;
        {_, {ok, [[Epmd | _] | _]}} -> list_to_integer(Epmd);
        _ -> 4369
    end,
    case gen_tcp:connect(Ip, Port, [], 1500) of
        {ok, Socket} -> gen_tcp:close(Socket), true;
        {error, Why} -> not lists:member(Why, [timeout, etimedout, ehostunreach, enetunreach])
    end
catch
    _:_ -> lists:member(Node, nodes())
end.
