%% Returns `{Name, Node, Runs}` for at most `Limit` global names of this kind: `atom`, or `package` for those of
%% `Trunkline.Singleton`. `Runs` is false while the owner only tries to start its child, or gives no answer within a second.
%% As in look.erl, only linked nodes are asked, and each call has a process of its own.
(fun() ->
    Name = {element, 1, '$1'},
    Guard = case Kind of
        atom -> {is_atom, Name};
        package -> {'=:=', {element, 1, Name}, 'Elixir.Highlander'}
    end,
    Found = case ets:select(global_names, [{'$1', [Guard], [{{Name, {element, 2, '$1'}}}]}], Limit) of
        {Rows, _} -> Rows;
        '$end_of_table' -> []
    end,
    Nodes = [node() | nodes()],
    End = erlang:monotonic_time(millisecond) + 1000,
    Asked = [
        {Key, Pid, erpc:send_request(node(), rpc, call, [node(Pid), persistent_term, get, [{trunkline_trial, Key}, false], 1000])}
        || {Key, Pid} <- Found, lists:member(node(Pid), Nodes)
    ],
    [
        case catch erpc:receive_response(Request, max(0, End - erlang:monotonic_time(millisecond))) of
            Trial when is_pid(Trial); Trial =:= false -> {Key, node(Pid), Trial =/= Pid};
            _ -> {Key, node(Pid), false}
        end
        || {Key, Pid, Request} <- Asked
    ]
end)().
