%% The answer to Request of the process Pid, which scanner.erl has started. It is undefined if that process has ended. It works at the priority of this one.
monitor(process, Pid),
Pid ! {request, self(), process_info(self(), priority), Request},
receive
    {Pid, Answer} -> Answer;
    {'DOWN', _, _, Pid, _} -> undefined
end.
