%% Evaluates a program on the node Next. Fails without a connection to it, because the call would make this node dial.
case lists:member(Next, nodes()) of
    true -> element(2, erpc:call(Next, erl_eval, exprs, Args, Limit));
    false -> error({erpc, noconnection})
end.
