%% A fun that returns the text for an exception of erlang.erl. A mistake in Code raises one too.
fun(Code, Class, Reason, Stack) ->
    Parsed = case erl_scan:string(Code) of
        {ok, Tokens, _} -> erl_parse:parse_exprs(Tokens);
        {error, Mistake, _} -> {error, Mistake}
    end,
    unicode:characters_to_binary(case Parsed of
        {ok, _} -> erl_error:format_exception(Class, Reason, Stack, #{stack_trim_fun => fun(Of, _, _) -> Of =:= erl_eval end});
        {error, {_, Module, Why}} -> Module:format_error(Why)
    end)
end.
