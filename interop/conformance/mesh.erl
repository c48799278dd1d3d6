%% Visible nodes. The driver's connections to them are hidden, so it is no part of their mesh.
-module(mesh).
-export([with/2, ask/2, until/3, join/1, connect/2, whole/1, named/2, member/3, members/4]).

%% A case with new, unconnected nodes: `subject`, an OTP release, or `{alone, Release}` for `connect_all false`.
%% Their names are in ascending order.
with(Kinds, Case) ->
    fun(_) ->
        {Nodes, Ids} = lists:unzip([start(Letter, Kind) || {Letter, Kind} <- lists:enumerate($a, Kinds)]),
        try Case(Nodes) after [launcher:signal(Id, 'KILL') || Id <- Ids] end
    end.

start(Letter, Kind) ->
    {Node, Id} = launcher:start(list_to_atom([Letter]), [{setuptime, 120} | options(Kind)]),
    check:until({connect, Node}, fun() -> net_kernel:hidden_connect_node(Node) end),
    {Node, Id}.

options(subject) -> [{visible, mesh}];
options({alone, Release}) -> [{visible, alone}, {otp, Release}];
options(Release) -> [{visible, mesh}, {otp, Release}].

ask(Node, Command) -> puppet:ask({subject, Node}, Command).

%% Waits until the command gives this on each node.
until(Nodes, Command, Wanted) ->
    [check:until({Node, Command, Wanted}, fun() -> Got = ask(Node, Command), Got =:= Wanted orelse {got, Got} end) || Node <- Nodes],
    ok.

connect(From, To) -> true = ask(From, {connect, To}).

%% Connects each node to the first only, and waits for the full mesh.
join([First | Rest]) ->
    lists:foldl(fun(Node, Joined) -> connect(Node, First), whole([Node | Joined]), [Node | Joined] end, [First], Rest).

%% Waits until these nodes are a full mesh in which `global` is idle. OTP would dial again if a connection were cut while
%% it still had something to send.
whole(Nodes) ->
    [until([Node], {global, nodes}, lists:sort(Nodes -- [Node])) || Node <- Nodes],
    [ok = ask(Node, {global, sync}) || Node <- Nodes],
    [begin until([Node], {global, try_lock, global}, true), ask(Node, {global, unlock, global}) end || Node <- Nodes],
    ok.

%% A new process with a global name.
named(Node, Name) ->
    Pid = puppet:new(Node),
    true = puppet:ask(Pid, {global, register, Name}),
    Pid.

%% A new process in a group.
member(Node, Scope, Group) ->
    Pid = puppet:new(Node),
    ok = puppet:ask(Pid, {pg, join, Scope, Group}),
    Pid.

members(Nodes, Scope, Group, Pids) -> until(Nodes, {pg, members, Scope, Group}, lists:sort(Pids)).
