%% Evaluates the Erlang text Code. Sends the result and ends normally, so that linked processes go on.
%% A value above Largest bytes has no text. A mistake in Code raises an exception too, and supervise.erl tells the two apart.
group_leader() ! try
    Value = element(2, erl_eval:exprs(element(2, erl_parse:parse_exprs(element(2, erl_scan:string(Code)))), [])),
    {outcome, {value, Value, erlang:external_size(Value) =< Largest andalso unicode:characters_to_binary(io_lib:format("~tp", [Value]))}}
catch Class:Reason:Stack -> {exception, Class, Reason, Stack}
end.
