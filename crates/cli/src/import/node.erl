%% Returns the topologies that the supervisors of libcluster start on this node, the options of dns_cluster, and the topologies in the
%% environment of the application libcluster. The state of a strategy is not read: some keep the cookie in it, and one that dials
%% a dead node does not answer. `silent` stands for a process that does not answer within Limit milliseconds. Above Most processes
%% only those with a name are searched.
(fun() ->
    Topologies = fun(Supervisor) ->
        Children = lists:reverse(supervisor:which_children(Supervisor)),
        Specifications = [supervisor:get_childspec(Supervisor, Id) || {Id, _, _, _} <- Children],
        [{Topology, [{strategy, Strategy} | maps:to_list(State)]}
            || {ok, #{start := {Strategy, _, [[#{topology := Topology} = State]]}}} <- Specifications]
    end,
    %% DNSCluster doesn't answer while it dials, but its supervisor does. The child of a dynamic supervisor has no id.
    Options = fun(Server) ->
        Given = try
            {dictionary, Dictionary} = process_info(Server, dictionary),
            [Parent | _] = proplists:get_value('$ancestors', Dictionary),
            {supervisor, _, _} = proc_lib:translate_initial_call(if is_atom(Parent) -> whereis(Parent); true -> Parent end),
            [Id] = [Key || {Key, Child, _, _} <- supervisor:which_children(Parent), Child =:= Server, Key =/= undefined],
            {ok, #{start := {'Elixir.DNSCluster', start_link, [List]}}} = supervisor:get_childspec(Parent, Id),
            true = lists:keymember(query, 1, List),
            List
        catch _:_ -> none
        end,
        case Given of
            none -> maps:to_list(maps:without([basename, poll_timer], sys:get_state(Server, Limit)));
            _ -> Given
        end
    end,
    %% Only compiled code runs for each process.
    All = case {lists:any(fun erlang:module_loaded/1, ['Elixir.Cluster.Supervisor', 'Elixir.DNSCluster']), erlang:system_info(process_count)} of
        {false, _} -> [];
        {true, Count} when Count =< Most -> processes();
        _ -> lists:filter(fun erlang:is_pid/1, lists:map(fun erlang:whereis/1, lists:sublist(registered(), Most)))
    end,
    Calls = lists:zip(lists:map(fun proc_lib:translate_initial_call/1, All), All),
    Until = erlang:monotonic_time(millisecond) + Limit,
    Asked = [{Kind, spawn_monitor(fun() -> exit({answer, catch Ask(Pid)}) end)}
        || {Kind, Call, Ask} <- [{libcluster, {supervisor, 'Elixir.Cluster.Supervisor', 1}, Topologies},
                                 {dns_cluster, {'Elixir.DNSCluster', init, 1}, Options}],
           Pid <- proplists:get_all_values(Call, Calls)],
    Answers = [receive
            {'DOWN', Monitor, process, _, {answer, Answer}} when is_list(Answer) -> {Kind, Answer};
            {'DOWN', Monitor, process, _, _} -> {Kind, silent}
        after max(0, Until - erlang:monotonic_time(millisecond)) ->
            exit(Pid, kill),
            {Kind, silent}
        end || {Kind, {Pid, Monitor}} <- Asked],
    {Answers, application:get_env(libcluster, topologies, [])}
end)().
