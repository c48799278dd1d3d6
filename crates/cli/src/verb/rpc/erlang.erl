%% Evaluates the Erlang text Code. Sends {value, Value, Text} or {failed, Text} and ends normally, so that linked processes go on.
%% Call is {Module, Function, Args} if the command has parsed Code, else none.
%% A value above Largest bytes has no text. An exception is formatted here: a copy of it may be huge, and the timeout must cover the work.
group_leader() ! {outcome, try
    Value = case Call of
        {Module, Function, Args} -> apply(Module, Function, Args);
        none -> element(2, erl_eval:exprs(element(2, erl_parse:parse_exprs(element(2, erl_scan:string(Code)))), []))
    end,
    {value, Value, erlang:external_size(Value) =< Largest andalso unicode:characters_to_binary(io_lib:format("~tp", [Value]))}
catch Class:Reason:Stack ->
    {failed, (element(2, erl_eval:expr(binary_to_term(Explain), #{}, none)))(Code, Class, Reason, Stack)}
end}.
