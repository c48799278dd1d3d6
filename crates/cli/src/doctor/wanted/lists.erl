%% Returns the peers that libcluster and dns_cluster list on this node, see mod.rs. Reader holds the arguments that run import/node.erl.
%% The options stay here, because they can hold secrets. Names are looked up as the library does it, with this node's resolver, and
%% they become no atoms. No function of the application runs.
(fun() ->
    Get = fun proplists:get_value/3,
    Text = fun(Atom) when is_atom(Atom) -> atom_to_list(Atom); (Chars) -> unicode:characters_to_list(Chars) end,
    [Alive, OwnHost] = string:split(Text(node()), "@"),
    Name = fun(Base, Ip) when is_tuple(Ip) -> Text(Base) ++ "@" ++ inet:ntoa(Ip); (Base, Host) -> Text(Base) ++ "@" ++ Text(Host) end,
    Entries = fun({ok, Hostent}) -> element(6, Hostent); (_) -> [] end,
    Search = fun(Query, Type) -> Entries(inet_res:getbyname(Text(Query), Type)) end,
    Registered = fun(Host, {ok, Names}) -> [Name(Base, Host) || {Base, _} <- Names]; (_, _) -> [] end,
    %% A list is `{Kind, Query, Fun}`, or `unknown` when the options don't tell the peers.
    Strategy = fun(Module, Config) ->
        Kind = case Get(timeout, Config, infinity) of infinity -> once; _ -> polls end,
        Service = Get(service, Config, nil),
        App = Get(application_name, Config, nil),
        case {Module, Get(resolver, Config, nil)} of
            {"Elixir.Cluster.Strategy.Epmd", _} -> {Kind, [], fun() -> lists:map(Text, Get(hosts, Config, [])) end};
            {"Elixir.Cluster.Strategy.LocalEpmd", _} -> {local, [], fun() -> Registered(OwnHost, erl_epmd:names()) end};
            {"Elixir.Cluster.Strategy.ErlangHosts", _} ->
                {Kind, [], fun() -> [Node || Hosts <- [net_adm:host_file()], is_list(Hosts), Host <- Hosts,
                                             Node <- Registered(Host, net_adm:names(Host))] end};
            {"Elixir.Cluster.Strategy.DNSPoll", nil} ->
                case {Get(node_basename, Config, nil), Get(query, Config, nil)} of
                    {Base, Query} when is_binary(Base), is_binary(Query) ->
                        {polls, Query, fun() -> [Name(Base, Ip) || Type <- [a, aaaa], Ip <- inet_res:lookup(Text(Query), in, Type)] end};
                    _ -> unknown
                end;
            _ when Service =:= nil; App =:= nil -> unknown;
            {"Elixir.Cluster.Strategy.Kubernetes.DNS", nil} -> {polls, Text(Service), fun() -> [Name(App, Ip) || Ip <- Search(Service, a)] end};
            {"Elixir.Cluster.Strategy.Kubernetes.DNSSRV", nil} ->
                Path = Text(Service) ++ "." ++ Text(Get(namespace, Config, nil)) ++ ".svc." ++ os:getenv("CLUSTER_DOMAIN", "cluster.local."),
                {polls, Path, fun() -> [Name(App, Target) || {_, _, _, Target} <- Search(Path, srv)] end};
            _ -> unknown
        end
    end,
    Addresses = fun
        (Query, srv) -> [Ip || {_, _, _, Target} <- Search(Query, srv), Ip <- Entries(inet:gethostbyname(Target))];
        (Query, Type) -> Search(Query, Type)
    end,
    DnsCluster = fun(Options) ->
        Types = Get(resource_types, Options, [a, aaaa]),
        Queries = [case Each of {_, _} -> Each; _ -> {Alive, Each} end || Each <- lists:flatten([Get(query, Options, [])])],
        case Get(resolver, Options, 'Elixir.DNSCluster.Resolver') of
            'Elixir.DNSCluster.Resolver' ->
                [{polls, Query, fun() -> [Name(Base, Ip) || Type <- Types, Ip <- Addresses(Query, Type)] end} || {Base, Query} <- Queries];
            _ -> [unknown]
        end
    end,
    Lists = fun
        ({Library, silent}) -> [{Text(Library), silent}];
        ({dns_cluster, Options}) -> [{"dns_cluster", List} || List <- DnsCluster(Options)];
        %% With another `connect`, as for Partisan, nodes() proves nothing.
        ({libcluster, Topologies}) ->
            [{"libcluster's topology " ++ Text(Topology), Strategy(Text(Get(strategy, State, nil)), Get(config, State, []))}
             || {Topology, State} <- Topologies, {net_kernel, _, _} <- [Get(connect, State, nil)]]
    end,
    {Answers, _} = apply(erl_eval, expr, Reader),
    All = lists:flatmap(fun(Answer) -> try Lists(Answer) catch _:_ -> [{Text(element(1, Answer)), unknown}] end end, Answers),
    Start = fun
        ({Kind, Query, Find}) -> {Kind, Query, spawn_monitor(fun() -> exit(try {names, Find()} catch _:_ -> normal end) end)};
        (Other) -> Other
    end,
    Until = erlang:monotonic_time(millisecond) + Limit,
    Collect = fun
        ({Kind, Query, {Pid, Monitor}}) ->
            receive
                {'DOWN', Monitor, _, _, {names, Names}} -> {Kind, Query, Names};
                {'DOWN', Monitor, _, _, _} -> unknown
            after max(0, Until - erlang:monotonic_time(millisecond)) -> exit(Pid, kill), {Kind, Query, silent}
            end;
        (Other) -> Other
    end,
    Running = [{Origin, Start(List)} || {Origin, List} <- All],
    Found = [{Origin, Collect(List)} || {Origin, List} <- Running],
    #{
        lists => Found,
        connected => nodes(connected),
        known => lists:sublist(nodes(known) -- [nonode@nohost, node() | nodes(connected)], 100),
        is_long => init:get_argument(name) =/= error,
        addresses => [inet:ntoa(Ip) || Found =/= [], {ok, Interfaces} <- [inet:getifaddrs()], {_, Flags} <- Interfaces, {addr, Ip} <- Flags]
    }
end)().
