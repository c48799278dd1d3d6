#!/usr/bin/env escript
%% Writes the syntax tree of each NAME.erl in this folder to NAME.etf. With the argument `check` it only compares them.
main(Args) ->
    ok = file:set_cwd(filename:dirname(escript:script_name())),
    [store(Args, filename:rootname(File) ++ ".etf", parse(File)) || File <- filelib:wildcard("*.erl")].

parse(File) ->
    {ok, Text} = file:read_file(File),
    {ok, Tokens, _} = erl_scan:string(unicode:characters_to_list(Text)),
    {ok, Forms} = erl_parse:parse_exprs(Tokens),
    erl_parse:map_anno(fun(_) -> 1 end, {block, 1, Forms}).

%% Most calls send supervise.etf and explain.etf without decoding them.
store([], File, Tree) ->
    ok = file:write_file(File, term_to_binary(Tree, [{minor_version, 2} | [compressed || lists:member(File, ["supervise.etf", "explain.etf"])]]));
store(["check"], File, Tree) ->
    {ok, Stored} = file:read_file(File),
    binary_to_term(Stored) =:= Tree orelse begin
        io:format(standard_error, "~s is out of date: run escript ~ts~n", [File, escript:script_name()]),
        halt(1)
    end.
