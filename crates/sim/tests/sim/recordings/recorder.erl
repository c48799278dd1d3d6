%% Runs on the nodes that record.py starts, and on the one that gives them orders.
-module(recorder).
-export([node/0, orders/0]).

%% Writes each nodeup and nodedown to the file after -events. With -chat MS NODES each node sends to all others.
node() ->
    case init:get_argument(chat) of
        {ok, [[Ms | Nodes]]} ->
            Others = [list_to_atom(Node) || Node <- Nodes] -- [erlang:node()],
            spawn(fun() -> timer:sleep(12000), chat(list_to_integer(Ms), Others) end);
        _ -> ok
    end,
    spawn(fun watch/0).

chat(Ms, Others) ->
    [spawn(fun() -> {nobody, Node} ! hello end) || Node <- Others],
    timer:sleep(Ms),
    chat(Ms, Others).

watch() ->
    {ok, [[Name]]} = init:get_argument(events),
    {ok, File} = file:open(Name, [append, raw]),
    ok = net_kernel:monitor_nodes(true, [{node_type, visible}, nodedown_reason]),
    watch(File).

watch(File) ->
    receive
        {nodeup, Node, _} -> write(File, "up ~s", [Node]);
        {nodedown, Node, Info} -> write(File, "down ~s ~0p", [Node, proplists:get_value(nodedown_reason, Info)])
    end,
    watch(File).

write(File, Format, Args) ->
    ok = file:write(File, io_lib:format("~b " ++ Format ++ "~n", [os:system_time(millisecond) | Args])).

%% Calls functions on nodes as the lines on standard input say: {Node, Module, Function, Args}.
orders() -> spawn(fun order/0).

order() ->
    case io:get_line("") of
        eof -> halt();
        Line ->
            {ok, Tokens, _} = erl_scan:string(Line),
            {ok, {Node, Module, Function, Args}} = erl_parse:parse_term(Tokens),
            spawn(fun() -> try erpc:call(Node, Module, Function, Args) catch _:_ -> ok end end),
            order()
    end.
