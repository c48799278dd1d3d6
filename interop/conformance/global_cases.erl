%% Global names and locks.
-module(global_cases).
-export([cases/0]).
-import(mesh, [with/2, ask/2, until/3]).
-include("check.hrl").

cases() ->
    [
        {names_and_locks_hold_on_all_releases, with([subject, oldest, middle, newest, subject], fun shared/1)},
        {peer_without_connect_all_shares_locks_only, with([subject, {alone, middle}, subject], fun alone/1)}
    ].

shared([A, B, C, D, E] = Nodes) ->
    Early = [mesh:named(Node, {early, Node}) || Node <- Nodes],
    mesh:join([A, B, C]),
    mesh:join([D, E]),
    mesh:connect(E, B),
    mesh:whole(Nodes),
    [?is(Pid, ask(Node, {global, whereis, {early, node(Pid)}})) || Pid <- Early, Node <- Nodes],
    [puppet:die(Pid, done) || Pid <- Early],
    until(Nodes, {global, names}, []),
    [begin name(Node, Nodes), lock(Node, Nodes) end || Node <- Nodes],
    Racing = [puppet:begin_(puppet:new(Node), {global, register, race}) || Node <- Nodes],
    ?is([false, false, false, false, true], lists:sort([puppet:answer(Asked) || Asked <- Racing])).

name(Owner, Nodes) ->
    Pid = mesh:named(Owner, <<"name">>),
    [?is(Pid, ask(Node, {global, whereis, <<"name">>})) || Node <- Nodes],
    [?is(false, ask(Node, {global, register, <<"name">>})) || Node <- Nodes],
    ?is(false, puppet:ask(Pid, {global, register, second})),
    ok = ask(hd(Nodes -- [Owner]), {global, unregister, <<"name">>}),
    [?is([], ask(Node, {global, names})) || Node <- Nodes].

lock(Owner, Nodes) ->
    Pid = puppet:new(Owner),
    ?is(true, puppet:ask(Pid, {global, try_lock, door})),
    [?is(false, ask(Node, {global, try_lock, door})) || Node <- Nodes],
    puppet:die(Pid, done),
    until([Owner], {global, try_lock, door}, true),
    ask(Owner, {global, unlock, door}).

alone([A, Alone, C]) ->
    ?is($M, type_in_epmd(A)),
    mesh:connect(Alone, A),
    until([A], {global, nodes}, [Alone]),
    lock(Alone, [A]),
    lock(A, [Alone]),
    Pid = mesh:named(A, name),
    mesh:connect(C, A),
    until([C], {global, whereis, name}, Pid),
    ?is([], ask(Alone, {global, names})),
    ?is([A], ask(Alone, {global, nodes})),
    %% Between OTP nodes both calls hang.
    ask(A, is_otp) orelse [?is(ok, ask(Node, {global, sync})) || Node <- [A, Alone]].

%% `M` is a visible node, `H` a hidden one.
type_in_epmd(Node) ->
    [Name, _] = string:split(atom_to_list(Node), "@"),
    {ok, Socket} = gen_tcp:connect({127,0,0,1}, list_to_integer(os:getenv("ERL_EPMD_PORT")), [binary, {active, false}]),
    ok = gen_tcp:send(Socket, [<<(length(Name) + 1):16, $z>>, Name]),
    {ok, <<$w, 0, _Port:16, Type>>} = gen_tcp:recv(Socket, 5, 60000),
    Type.
