%% Evaluates the Elixir text Code. rpc.erl follows.
Evaluate = fun() ->
    case code:ensure_loaded('Elixir.Code') of
        {module, _} ->
            try
                {Value, _} = 'Elixir.Code':eval_string(Code, [], []),
                {value, Value, 'Elixir.Kernel':inspect(Value, [{pretty, true}, {limit, infinity}, {printable_limit, infinity}])}
            catch Class:Reason:Stack ->
                Frames = [Frame || Frame <- Stack, not lists:member(element(1, Frame), [erl_eval, erpc])],
                {failed, 'Elixir.Exception':format(Class, Reason, Frames)}
            end;
        _ -> {failed, <<"this node has no Elixir">>}
    end
end,
