%% Runs a program on the node At. A call to a node that is no longer connected would dial it.
case lists:member(At, nodes()) of
    true -> erpc:call(At, erl_eval, expr, Args);
    false -> error(noconnection)
end.
