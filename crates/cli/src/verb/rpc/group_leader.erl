%% A fun that collects what the process Pid prints until it ends, at most 8 MiB. It gets the first message. rpc.erl has its result.
Answer = fun
    Answer({requests, Requests}, Printed) ->
        lists:foldl(fun(Request, {_, Before}) -> Answer(Request, Before) end, {ok, Printed}, Requests);
    Answer(getopts, Printed) -> {[{binary, true}, {encoding, unicode}], Printed};
    Answer({setopts, _}, Printed) -> {ok, Printed};
    Answer(_, Printed) when byte_size(Printed) > 8388608 -> {{error, enospc}, Printed};
    Answer({put_chars, Encoding, M, F, A}, Printed) -> Answer({put_chars, Encoding, apply(M, F, A)}, Printed);
    Answer({put_chars, Encoding, Text}, Printed) -> {ok, <<Printed/binary, (unicode:characters_to_binary(Text, Encoding))/binary>>}
end,
fun
    Handle({io_request, From, Tag, Request}, Pid, Printed) ->
        {Reply, Now} = try Answer(Request, Printed) catch _:_ -> {{error, request}, Printed} end,
        From ! {io_reply, Tag, Reply},
        receive Next -> Handle(Next, Pid, Now) end;
    Handle({outcome, Outcome}, _, Printed) -> {Printed, Outcome};
    Handle({'DOWN', _, _, Pid, Reason}, Pid, Printed) ->
        {Printed, {failed, unicode:characters_to_binary(io_lib:format("exception exit: ~tp", [Reason], [{chars_limit, 65536}]))}};
    Handle(late, Pid, Printed) -> exit(Pid, kill), {Printed, late};
    Handle({nodedown, _}, Pid, _) -> exit(Pid, kill);
    Handle(_, Pid, Printed) -> receive Next -> Handle(Next, Pid, Printed) end
end.
