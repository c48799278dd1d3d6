%% Passes `Request` to this node's own agent. Returns `{Visible, Answer}`: a binary, or `none`, `noproc` or `timeout`.
%%
%% Agents of other nodes may be connected too. Ours is the one that the watcher is linked to, or that is named after this node.
begin
    Name = atom_to_list(node()),
    Links = case catch process_info(whereis(trunkline_agent), links) of
        {links, List} -> [node(Pid) || Pid <- List];
        _ -> []
    end,
    Nodes = [
        Node
        || Node <- nodes(hidden),
            lists:member(Node, Links) orelse lists:member(atom_to_list(Node), ["rem-trunkline-" ++ Name, "trunkline-" ++ Name])
    ],
    Result = case Nodes of
        [] ->
            none;
        [Agent | _] ->
            Ref = erlang:monitor(process, {trunkline_events, Agent}),
            erlang:send({trunkline_events, Agent}, {self(), Request}, [noconnect]),
            receive
                {trunkline_events, Value} -> Value;
                {'DOWN', Ref, _, _, noproc} -> noproc;
                {'DOWN', Ref, _, _, _} -> none
            after Timeout -> timeout
            end
    end,
    {nodes(), Result}
end.
