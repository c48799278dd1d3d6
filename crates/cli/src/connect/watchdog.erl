%% Closes the link to the node of the process User when no `ok` has come for Timeout milliseconds. That ends all its relays.
%% The tick would do so later, and log an error. This process sends nothing, so a full link can't block it.
monitor(process, User),
(fun Loop() ->
    receive
        ok -> Loop();
        _ -> ok
    after Timeout -> erlang:disconnect_node(node(User))
    end
end)().
