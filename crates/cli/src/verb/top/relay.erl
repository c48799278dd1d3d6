%% Evaluates Args on Node. A call to a node that is not connected would dial it.
case lists:member(Node, nodes()) of
    true -> element(2, erpc:call(Node, erl_eval, exprs, Args, Timeout));
    false -> error({erpc, noconnection})
end.
