%% Returns whether `global` keeps this node's mesh complete, its members, and `{Node, Answer}` for those that answer within a
%% second. The answer is what the member's agent found, or `none` without an agent. Only linked nodes are asked, because a call
%% would make a missing link. Each is asked by a process of its own, because a full link suspends the sender.
(fun() ->
    On = fun(Key) -> application:get_env(kernel, Key, true) =/= false end,
    Whole = On(connect_all) andalso On(prevent_overlapping_partitions)
        andalso init:get_argument(hidden) =:= error,
    Nodes = [node() | nodes()],
    Ask = fun(Node) ->
        true = Node =:= node() orelse lists:member(Node, nodes()),
        Found = erpc:send_request(Node, application, get_env, [trunkline, found, []]),
        try is_pid(erpc:call(Node, erlang, whereis, [trunkline_agent])) of
            false -> none;
            true -> try erpc:receive_response(Found) catch error:{exception, undef, _} -> erpc:call(Node, trunkline, found, []) end
        catch
            error:{erpc, notsup} -> none
        end
    end,
    Asked = [{Node, spawn_monitor(fun() -> exit(catch {answer, Ask(Node)}) end)} || Whole, Node <- Nodes],
    End = erlang:monotonic_time(millisecond) + 1000,
    Await = fun({Pid, Monitor}) ->
        receive {'DOWN', Monitor, _, _, Result} -> Result
        after max(0, End - erlang:monotonic_time(millisecond)) -> exit(Pid, kill)
        end
    end,
    {Whole, Nodes, [{Node, Answer} || {Node, Asker} <- Asked, {answer, Answer} <- [Await(Asker)]]}
end)().
