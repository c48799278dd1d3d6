%% Evaluates the Erlang text Code. rpc.erl follows.
Evaluate = fun() ->
    Parsed = case erl_scan:string(unicode:characters_to_list(Code)) of
        {ok, Tokens, _} -> erl_parse:parse_exprs(Tokens);
        {error, Mistake, _} -> {error, Mistake}
    end,
    case Parsed of
        {ok, Forms} ->
            try erl_eval:exprs(Forms, []) of
                {value, Value, _} -> {value, Value, unicode:characters_to_binary(io_lib:format("~tp", [Value]))}
            catch Class:Reason:Stack ->
                Options = #{stack_trim_fun => fun(Of, _, _) -> Of =:= erl_eval orelse Of =:= erpc end},
                {failed, unicode:characters_to_binary(erl_error:format_exception(Class, Reason, Stack, Options))}
            end;
        {error, {_, Module, Why}} -> {failed, unicode:characters_to_binary(Module:format_error(Why))}
    end
end,
