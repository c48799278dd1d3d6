%% Runs the program Evaluate in a process of its own. Returns {Printed, Outcome}: what it printed, and what it sent, or late after Limit
%% milliseconds. Most expressions print nothing, so the program GroupLeader is parsed only when it is needed.
Command = node(group_leader()),
lists:member(Command, nodes(hidden)) andalso monitor_node(Command, true),
group_leader(self(), self()),
{Pid, _} = spawn_monitor(erl_eval, expr, Evaluate),
erlang:send_after(Limit, self(), late),
receive
    {outcome, Outcome} -> {<<>>, Outcome};
    First -> (apply(erl_eval, expr, GroupLeader))(First, Pid, <<>>)
end.
