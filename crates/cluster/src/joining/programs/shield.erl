%% Starts the shield, which keeps a node that the others have dropped from overwriting their `global` names. Returns its pid, or `false`
%% if `global` has another record or connects no nodes. The shield ends with the process `Agent`, but finishes a suspension first.
%%
%% Such a node still holds its links, and they end one by one. A name looks free once the link to its owner has ended. `global` would then
%% write the new owner to each node that it still knows, without a resolver. So from a `nodedown` on, the shield suspends the registrar,
%% which is the process of `global` that registers names. If the shield is killed, the runtime resumes the registrar.
Global = fun(Request) -> gen_server:call(global_name_server, Request, infinity) end,

%% Takes each further `nodedown` until none has come for 20 ms, and adds their number to `Count`. So nodes that stop together cost
%% one round of calls.
Losses = fun More(Count) ->
    receive {nodedown, _, _} -> More(Count + 1) after 20 -> Count end
end,

%% Whether the link to `Node` answers before it ends. The request is that of `net_adm:ping/1`, but it must not dial: the link may end at
%% any moment, and a new one would undo a cut of `global`, or wait for a dead host.
Answers = fun(Node) ->
    net_kernel:monitor_nodes(true),
    Tag = make_ref(),
    lists:member(Node, nodes())
        andalso erlang:send({net_kernel, Node}, {'$gen_call', {self(), Tag}, {is_auth, node()}}, [noconnect]) =:= ok
        andalso receive {Tag, _} -> true; {nodedown, Node} -> false end
end,

%% Waits until each link has answered or ended, as a registration would. Returns whether none has answered. Each call has a process of
%% its own, because a full link suspends the sender.
Alone = fun() ->
    Calls = [erpc:send_request(node(), erlang, apply, [Answers, [Node]]) || Node <- Global(get_known)],
    not lists:member(true, [catch erpc:receive_response(Call) || Call <- Calls])
end,

%% Opens and closes a connection to the peer's distribution port.
Knock = fun(Peer) ->
    [Name, Host] = string:split(atom_to_list(Peer), "@"),
    Family = case init:get_argument(proto_dist) of {ok, [["inet6" ++ _ | _] | _]} -> inet6; _ -> inet end,
    {ok, Address} = case inet:parse_address(Host) of {error, _} -> inet:getaddr(Host, Family, 1000); Parsed -> Parsed end,
    {port, Port, _} = (net_kernel:epmd_module()):port_please(Name, Address, 1000),
    {ok, Socket} = gen_tcp:connect(Address, Port, [], 1000),
    gen_tcp:close(Socket)
end,

%% Whether the lost peer still accepts connections. One that doesn't has stopped, so its names will not come back.
%% The limit of `port_please` doesn't cover EPMD's answer, so the knock has a process and a limit of its own.
Listens = fun(Peer) ->
    {Knocker, Knocked} = spawn_monitor(fun() -> exit(catch Knock(Peer)) end),
    receive
        {'DOWN', Knocked, _, _, Result} -> Result =:= ok
    after 3000 ->
        exit(Knocker, kill),
        false
    end
end,

%% Waits until `global` has exchanged names with a peer. It looks every 20 ms, `Left` times.
Merge = fun Wait(Left) ->
    case Left > 0 andalso Global(get_synced) =:= [] of
        true -> Losses(0), Wait(Left - 1);
        false -> ok
    end
end,

%% Returns when names may be registered again. It waits up to 5 s for the merge only if all signs say that this node was dropped.
Hold = fun(Registrar, Peer, Reason) ->
    Busy = process_info(Registrar, current_function) =/= {current_function, {global, loop_the_registrar, 0}},
    None = Alone(),
    Several = Losses(1) > 1,
    %% The peer has ended the link, and not this node or its tick.
    Remote = Reason =/= disconnect andalso Reason =/= net_tick_timeout,
    %% After the end of the only link, `global` knows no node to write to, unless a registration had begun before.
    None andalso Remote andalso (Several orelse Busy) andalso Listens(Peer) andalso Merge(250)
end,

Shield = fun(Registrar) ->
    register(trunkline_shield, self()),
    %% The application hears of the loss in the same moment.
    process_flag(priority, high),
    Monitor = monitor(process, Agent),
    net_kernel:monitor_nodes(true, [nodedown_reason]),
    (fun Loop() ->
        receive
            {nodedown, Peer, [{nodedown_reason, Reason}]} ->
                erlang:suspend_process(Registrar),
                Hold(Registrar, Peer, Reason),
                erlang:resume_process(Registrar),
                Loop();
            {'DOWN', Monitor, _, _, _} -> ok;
            _ -> Loop()
        end
    end)()
end,

%% This is the record `state` of global.erl in OTP 25 to 29. When the node stops, `global` goes first, and that is no error for the log.
case Global(info) of
    {state, {conf, true, _}, _, _, _, _, _, _, Pid, _, _} when is_pid(Pid) -> spawn(fun() -> catch Shield(Pid) end);
    _ -> false
end.
