%% Runs the program Evaluate in a process of its own. Returns {Printed, Outcome}: what it printed, and what it sent.
%% Each call decodes this program, so it is short. Supervise takes over when the expression prints, is killed or takes more than 5 ms.
Caller = group_leader(),
group_leader(self(), self()),
Worker = spawn_monitor(erl_eval, expr, [binary_to_term(Evaluate), Input, none]),
case receive Any -> Any after 5 -> none end of
    {outcome, Outcome} -> {<<>>, Outcome};
    First -> (element(2, erl_eval:expr(binary_to_term(Supervise), Input, none)))(Caller, Worker, First)
end.
