#!/usr/bin/env escript
%% The visible node app@10.20.0.2. It offers no spawn requests, and answers only with ticks.

%% PUBLISHED and the mandatory flags.
-define(FLAGS, 16#1403070f95).

main([Cookie]) ->
    {ok, Listener} = gen_tcp:listen(0, [binary, {packet, 2}, {active, false}]),
    {ok, Port} = inet:port(Listener),
    {ok, _} = erl_epmd:start_link(),
    {ok, Creation} = erl_epmd:register_node(app, Port),
    io:format("registered~n"),
    accept(Listener, Creation, Cookie).

accept(Listener, Creation, Cookie) ->
    {ok, Socket} = gen_tcp:accept(Listener),
    %% A probe hangs up after the greeting.
    spawn(fun() -> try serve(Socket, Creation, Cookie) catch error:_ -> gen_tcp:close(Socket) end end),
    accept(Listener, Creation, Cookie).

serve(Socket, Creation, Cookie) ->
    {ok, <<$N, _/binary>>} = gen_tcp:recv(Socket, 0),
    ok = gen_tcp:send(Socket, "sok"),
    ok = gen_tcp:send(Socket, <<$N, ?FLAGS:64, 1:32, Creation:32, 13:16, "app@10.20.0.2">>),
    {ok, <<$r, Challenge:32, _/binary>>} = gen_tcp:recv(Socket, 0),
    ok = gen_tcp:send(Socket, [$a, erlang:md5([Cookie, integer_to_list(Challenge)])]),
    ok = inet:setopts(Socket, [{packet, 4}]),
    tick(Socket).

tick(Socket) ->
    case gen_tcp:recv(Socket, 0, 1000) of
        {ok, _} -> ok;
        {error, timeout} -> ok = gen_tcp:send(Socket, <<>>)
    end,
    tick(Socket).
