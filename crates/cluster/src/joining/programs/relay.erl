%% Calls a function on a node that this one is linked to. Returns `{ok, Value}`, `{failed, Why}` if the function fails, or
%% `{error, Why}` if the node can't be asked. A plain call would make a missing link.
(fun() ->
    case lists:member(At, [node() | nodes(connected)]) of
        true ->
            try {ok, erpc:call(At, Module, Function, Args, Limit)}
            catch
                error:{exception, Why, _} -> {failed, Why};
                error:{erpc, notsup} -> {failed, notsup};
                error:{erpc, Why} -> {error, Why}
            end;
        false -> {error, noconnection}
    end
end)().
