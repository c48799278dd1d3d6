%% Evaluates the Erlang text Code. Sends {value, Value, Text} or {failed, Text} and ends normally, so that linked processes go on.
%% A value above Largest bytes has no text.
Leader = group_leader(),
Parsed = case erl_scan:string(unicode:characters_to_list(Code)) of
    {ok, Tokens, _} -> erl_parse:parse_exprs(Tokens);
    {error, Mistake, _} -> {error, Mistake}
end,
Leader ! {outcome, case Parsed of
    {ok, Forms} ->
        try erl_eval:exprs(Forms, []) of {value, Value, _} ->
            {value, Value, erlang:external_size(Value) =< Largest andalso unicode:characters_to_binary(io_lib:format("~tp", [Value]))}
        catch Class:Reason:Stack ->
            Options = #{stack_trim_fun => fun(Of, _, _) -> Of =:= erl_eval end},
            {failed, unicode:characters_to_binary(erl_error:format_exception(Class, Reason, Stack, Options))}
        end;
    {error, {_, Module, Why}} -> {failed, unicode:characters_to_binary(Module:format_error(Why))}
end}.
