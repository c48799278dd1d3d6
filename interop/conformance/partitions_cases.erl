%% A mesh of all releases splits and joins again.
-module(partitions_cases).
-export([cases/0]).
-import(mesh, [with/2, ask/2, until/3]).
-include("check.hrl").

cases() ->
    [{netsplit_leaves_no_overlap_and_heals, with([subject, oldest, subject, middle, newest, subject], fun netsplit/1)}].

netsplit([A, Otp25, C, Middle, Otp29, F] = Nodes) ->
    %% OTP 29 crashes a scope that OTP 25 runs too.
    Scopes = [{old, Nodes -- [Otp29]}, {new, Nodes -- [Otp25]}],
    Groups = [{Scope, [begin ask(Node, {pg, start, Scope}), mesh:member(Node, Scope, all) end || Node <- Running]}
              || {Scope, Running} <- Scopes],
    [mesh:named(Node, Node) || Node <- Nodes],
    mesh:join(Nodes),
    partition(Nodes, Groups),
    [split(Pair, Nodes, Groups) || Pair <- [[A, Otp25], [C, F], [Middle, Otp29]]],
    ?is(Nodes -- [C], ask(C, {global, disconnect})),
    partition(Nodes -- [C], Groups),
    partition([C], Groups),
    %% Dials all nodes, as discovery does. OTP dials one, because it can lose names when its joins overlap.
    Dialled = case ask(C, is_otp) of true -> [A]; false -> Nodes -- [C] end,
    ask(C, {all, [{connect, Node} || Node <- Dialled]}),
    partition(Nodes, Groups),
    ask(F, stop),
    partition(Nodes -- [F], Groups).

%% Cuts one connection, makes its two nodes a partition of their own, and joins the two partitions.
split([One, Other] = Pair, Nodes, Groups) ->
    Rest = Nodes -- Pair,
    ask(One, {disconnect, Other}),
    %% The rest drops both, or only one if a report was faster than the end of the connection.
    check:until(isolated, fun() -> lists:member([], [ask(Node, {global, nodes}) || Node <- Pair]) end),
    [ask(Node, {global, disconnect}) || Node <- Pair],
    partition(Rest, Groups),
    [partition([Node], Groups) || Node <- Pair],
    mesh:connect(One, Other),
    partition(Pair, Groups),
    mesh:connect(Other, hd(Rest)),
    partition(Nodes, Groups).

%% These nodes have each other's connections, names and members, and no others.
partition(Nodes, Groups) ->
    mesh:whole(Nodes),
    until(Nodes, {global, names}, Nodes),
    lists:foreach(fun({Scope, Pids}) ->
        Here = [Pid || Pid <- Pids, lists:member(node(Pid), Nodes)],
        mesh:members([node(Pid) || Pid <- Here], Scope, all, Here)
    end, Groups).
