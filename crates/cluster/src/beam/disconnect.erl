%% Ends this node's link to `Node`.
%%
%% `net_kernel` waits for the link's owner to end. On a full TLS link the owner waits for the TLS process, which waits for the socket.
%% `net_kernel` then sends no ticks, and healthy links time out. So the program first kills a socket that has unsent data, or the TLS
%% process if the socket is no port (`inet_backend socket`). Other links end with the usual reason `disconnect`.
try
    {_, Id} = lists:keyfind(Node, 1, erlang:system_info(dist_ctrl)),
    {tls_sender, _, _} = proc_lib:translate_initial_call(Id),
    try Socket(Id) of
        Port -> erlang:port_info(Port, queue_size) =:= {queue_size, 0} orelse exit(Port, kill)
    catch _:_ -> exit(Id, kill)
    end
catch _:_ -> none
end,
erlang:disconnect_node(Node).
