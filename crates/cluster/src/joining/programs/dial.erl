%% Connects this node to each node of `To`. Returns the nodes that are linked afterwards.
(fun() ->
    Dials = [{Node, erpc:send_request(node(), net_kernel, connect_node, [Node])} || Node <- To],
    [Node || {Node, Request} <- Dials, (catch erpc:receive_response(Request, 15000)) =:= true]
end)().
