%% Runs Evaluate, a fun that the text before this one defines, in a process of its own. Returns {Printed, Outcome}: what it printed, and
%% {value, Value, Text}, {failed, Text} or late, after Limit milliseconds. There are few funs, because erl_eval analyses each one.
Caller = self(),
group_leader(Caller, Caller),
{Pid, Monitor} = spawn_monitor(erpc, execute_call, [Caller, erlang, apply, [Evaluate, []]]),
erlang:send_after(Limit, Caller, {late, Monitor}),
receive
    {'DOWN', Monitor, process, _, {Caller, return, Result}} -> {<<>>, Result};
    First ->
        Answer = fun
            Answer({requests, Requests}, Printed) ->
                lists:foldl(fun(Request, {_, Before}) -> Answer(Request, Before) end, {ok, Printed}, Requests);
            Answer(getopts, Printed) -> {[{binary, true}, {encoding, unicode}], Printed};
            Answer({setopts, _}, Printed) -> {ok, Printed};
            Answer(_, Printed) when byte_size(Printed) > 8388608 -> {{error, enospc}, Printed};
            Answer({put_chars, Encoding, M, F, A}, Printed) -> Answer({put_chars, Encoding, apply(M, F, A)}, Printed);
            Answer({put_chars, Encoding, Text}, Printed) ->
                {ok, <<Printed/binary, (unicode:characters_to_binary(Text, Encoding))/binary>>}
        end,
        (fun
            Handle({io_request, From, Tag, Request}, Printed) ->
                {Reply, Now} = try Answer(Request, Printed) catch _:_ -> {{error, request}, Printed} end,
                From ! {io_reply, Tag, Reply},
                receive Next -> Handle(Next, Now) end;
            Handle({'DOWN', _, process, _, {_, return, Outcome}}, Printed) -> {Printed, Outcome};
            Handle({'DOWN', _, process, _, Reason}, Printed) ->
                {Printed, {failed, unicode:characters_to_binary(io_lib:format("exception exit: ~tp", [Reason]))}};
            Handle({late, _}, Printed) -> exit(Pid, kill), {Printed, late};
            Handle(_, Printed) -> receive Next -> Handle(Next, Printed) end
        end)(First, <<>>)
end.
