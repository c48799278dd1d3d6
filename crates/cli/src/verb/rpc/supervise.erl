%% A fun that is the group leader of an evaluation until it ends. It collects at most 8 MiB of output, and kills the evaluation after
%% Limit milliseconds or when the command disconnects. rpc.erl has its arguments and its result.
Answer = fun
    Answer({requests, Requests}, Printed) ->
        lists:foldl(fun(Request, {_, Before}) -> Answer(Request, Before) end, {ok, Printed}, Requests);
    Answer(getopts, Printed) -> {[{binary, true}, {encoding, unicode}], Printed};
    Answer({setopts, _}, Printed) -> {ok, Printed};
    Answer(_, Printed) when byte_size(Printed) > 8388608 -> {{error, enospc}, Printed};
    Answer({put_chars, Encoding, M, F, A}, Printed) -> Answer({put_chars, Encoding, apply(M, F, A)}, Printed);
    Answer({put_chars, Encoding, Text}, Printed) -> {ok, <<Printed/binary, (unicode:characters_to_binary(Text, Encoding))/binary>>}
end,
Handle = fun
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
end,
fun(Caller, {Pid, _}, First) ->
    erlang:send_after(Limit, self(), late),
    %% A monitor of a node that is not connected would dial it.
    case lists:member(node(Caller), nodes(hidden)) of
        true -> monitor_node(node(Caller), true);
        false -> Relayed orelse exit(Pid, kill)
    end,
    Handle(First, Pid, <<>>)
end.
