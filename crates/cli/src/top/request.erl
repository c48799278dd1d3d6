%% The answer to Request of the process Pid, which scanner.erl has started. It is undefined if that process has ended.
monitor(process, Pid),
Pid ! {request, self(), Request},
receive
    {Pid, Answer} -> Answer;
    {'DOWN', _, _, Pid, _} -> undefined
end.
