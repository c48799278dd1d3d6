%% Returns what tells this node's link to `Node` from earlier and later ones, or `false` without a link.
lists:keyfind(Node, 1, erlang:system_info(dist_ctrl)).
