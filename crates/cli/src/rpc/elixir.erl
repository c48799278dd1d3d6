%% As erlang.erl, for the Elixir source Code.
Eval = fun() ->
    try
        {Value, _} = 'Elixir.Code':eval_string(Code, [], []),
        Options = [{pretty, true}, {limit, infinity}, {printable_limit, infinity}],
        {value, Value, erlang:external_size(Value) =< Max andalso 'Elixir.Kernel':inspect(Value, Options)}
    catch Class:Reason:Stack ->
        {failed, 'Elixir.Exception':format(Class, Reason, [Frame || Frame <- Stack, element(1, Frame) =/= erl_eval])}
    end
end,
%% Since Elixir 1.15 the compiler prints its errors to the node's stderr, and its exception only refers to them.
Result = fun
    ({{failed, <<"** (CompileError)", _/binary>> = Text}, List}) ->
        case [["** (CompileError) ", Message] || #{severity := error, message := Message} <- List] of
            [] -> {failed, Text};
            Errors -> {failed, iolist_to_binary(lists:join("\n", Errors))}
        end;
    ({Outcome, _}) -> Outcome
end,
group_leader() ! {outcome, case code:ensure_loaded('Elixir.Code') of
    {module, Module} ->
        case erlang:function_exported(Module, with_diagnostics, 1) of
            true -> Result(Module:with_diagnostics(Eval));
            false -> Eval()
        end;
    _ -> {failed, <<"this node has no Elixir">>}
end}.
