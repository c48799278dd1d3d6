%% Process groups.
-module(pg_cases).
-export([cases/0]).
-import(mesh, [with/2, ask/2, until/3, member/3, members/4]).
-include("check.hrl").

cases() ->
    [{"groups_are_shared_with_" ++ atom_to_list(Release) ++ "_otp", with([subject, Release], fun shared/1)} || Release <- [oldest, middle, newest]].

shared([Subject, Otp] = Nodes) ->
    mesh:join(Nodes),
    %% The scope that starts later chooses the wire version.
    [begin changes(Scope, Order), monitors(Scope, Subject, Otp) end || {Scope, Order} <- [{pg, Nodes}, {other, [Otp, Subject]}]].

changes(Scope, Nodes) ->
    Pids = [begin ask(Node, {pg, start, Scope}), member(Node, Scope, {room, 1}) end || Node <- Nodes],
    members(Nodes, Scope, {room, 1}, Pids),
    [?is([Pid], ask(node(Pid), {pg, local_members, Scope, {room, 1}})) || Pid <- Pids],
    [?is(false, puppet:ask(Pid, {pg, leave, Scope, unknown})) || Pid <- Pids],
    [ok = puppet:ask(Pid, {pg, join, Scope, often}) || Pid <- Pids ++ Pids ++ Pids],
    members(Nodes, Scope, often, Pids ++ Pids ++ Pids),
    [?is(true, puppet:ask(Pid, {pg, leave, Scope, often})) || Pid <- Pids],
    members(Nodes, Scope, often, Pids ++ Pids),
    until(Nodes, {pg, groups, Scope}, [often, {room, 1}]),
    [puppet:die(Pid, done) || Pid <- Pids],
    until(Nodes, {pg, groups, Scope}, []).

monitors(Scope, Subject, Otp) ->
    First = member(Otp, Scope, one),
    members([Subject], Scope, one, [First]),
    [OfGroup, OfScope] = puppet:several(Subject, 2),
    ?is([First], puppet:ask(OfGroup, {pg, monitor, Scope, one})),
    ?is(#{one => [First]}, puppet:ask(OfScope, {pg, monitor, Scope})),
    Second = member(Subject, Scope, two),
    exit(ask(Otp, {whereis, Scope}), kill),
    ?is([{leave, one, [First]}], puppet:ask(OfGroup, {take, 1, 50000})),
    ?is([{join, two, [Second]}, {leave, one, [First]}], puppet:ask(OfScope, {take, 2, 50000})),
    ask(Otp, {pg, start, Scope}),
    members([Otp], Scope, two, [Second]).
