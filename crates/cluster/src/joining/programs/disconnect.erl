%% Ends this node's link to `Node`.
erlang:disconnect_node(Node).
