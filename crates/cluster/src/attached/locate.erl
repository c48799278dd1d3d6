%% Returns the address and the port of `Node`, as this node's `-epmd_module` finds them for a dial, or `none`. The module runs in a
%% process of its own, which ends after 1.5 s.
(fun() ->
    Family = case init:get_argument(proto_dist) of
        {ok, [["inet6" ++ _ | _] | _]} -> inet6;
        _ -> inet
    end,
    Epmd = net_kernel:epmd_module(),
    Resolver = case erlang:function_exported(Epmd, address_please, 3) of true -> Epmd; false -> erl_epmd end,
    [Alive, Host] = string:split(binary_to_list(Node), "@"),
    Find = fun() ->
        case Resolver:address_please(Alive, Host, Family) of
            {ok, Address, Known, _} -> {Address, Known};
            {ok, Address} -> {port, Found, _} = Epmd:port_please(Alive, Address), {Address, Found}
        end
    end,
    {Pid, Monitor} = spawn_monitor(fun() -> exit(try {found, Find()} catch _:_ -> normal end) end),
    receive
        {'DOWN', Monitor, _, _, {found, {Ip, Port}}} -> {ok, Ip, Port};
        {'DOWN', Monitor, _, _, _} -> none
    after 1500 -> exit(Pid, kill), none
    end
end)().
