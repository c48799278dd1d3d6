%% Goes before `disconnect.erl`. Fails unless the link to `Node` is still the one that `link.erl` returned as `Same`: a frozen node runs
%% this late, perhaps when `Node` is back. Then sends `Why` to this node's agent, which gets it before the end of the link.
Same = lists:keyfind(Node, 1, erlang:system_info(dist_ctrl)),
catch erlang:send(trunkline_agent, Why),
