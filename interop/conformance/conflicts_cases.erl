%% Two partitions have the same global name when they join. Of the two nodes that connect, the smaller name resolves.
-module(conflicts_cases).
-export([cases/0]).
-import(mesh, [with/2, until/3]).
-include("check.hrl").

cases() ->
    [
        {subject_resolves_for_itself_and_for_otp, with([subject, oldest, newest, subject], fun joins/1)},
        {otp_resolves_for_itself_and_for_subject, with([middle, subject, subject, oldest], fun joins/1)}
    ].

%% A and B have conflicts with C and D. Resolving one connects its two nodes before the join ends. Two OTP nodes can lose
%% each other's names then, so they have a conflict only if they are the two that join.
joins([A, B, C, D] = Nodes) ->
    mesh:join([A, B]),
    mesh:join([C, D]),
    Pairs = [{L, R} || L <- [A, B], R <- [C, D], {L, R} =:= {A, C} orelse not (is_otp(L) andalso is_otp(R))],
    Checks = [one_is_killed(L, R) || {L, R} <- Pairs] ++ [both_are_notified(L, R) || {L, R} <- Pairs, is_otp(L)],
    mesh:connect(C, A),
    mesh:whole(Nodes),
    [Check(Nodes) || Check <- Checks].

is_otp(Node) -> mesh:ask(Node, is_otp).

%% Each of these sets up a conflict, and returns the check of its outcome.
one_is_killed(Left, Right) ->
    Name = {default, Left, Right},
    Pids = [mesh:named(Node, Name) || Node <- [Left, Right]],
    [begin monitor(process, Pid), puppet:ask(Pid, {echo, monitored}) end || Pid <- Pids],
    fun(Nodes) ->
        Winner = mesh:ask(Left, {global, whereis, Name}),
        [Loser] = Pids -- [Winner],
        ?get({'DOWN', _, _, Loser, killed}),
        until(Nodes, {global, whereis, Name}, Winner),
        ?is(alive, puppet:ask(Winner, {echo, alive}))
    end.

both_are_notified(Left, Right) ->
    Name = {custom, Left, Right},
    Ours = puppet:new(Left),
    true = puppet:ask(Ours, {global, register, Name, fun global:notify_all_name/3}),
    Theirs = mesh:named(Right, Name),
    fun(Nodes) ->
        until(Nodes, {global, whereis, Name}, undefined),
        ?is([{global_name_conflict, Name, Ours}], puppet:ask(Theirs, {take, 1, 50000}))
    end.
