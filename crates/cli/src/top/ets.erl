%% The number of ETS tables, and the first Limit of them by memory and by size. Only compiled code runs for each table.
%% The answer is a binary, so that its atoms don't stay on the nodes that relay it.
All = ets:all(),
Count = length(All),
[Words, Sizes] = [lists:zipwith(fun ets:info/2, All, lists:duplicate(Count, Key)) || Key <- [memory, size]],
Exists = ets:match_spec_compile([{{'_', '$1', '$2'}, [{is_integer, '$1'}, {is_integer, '$2'}], ['$_']}]),
Rows = ets:match_spec_run(lists:zip3(All, Words, Sizes), Exists),
Top = lists:usort(lists:append([lists:sublist(lists:reverse(lists:keysort(Key, Rows)), Limit) || Key <- [2, 3]])),
Tables = [
    {Name, Type, Memory * erlang:system_info(wordsize), Size, pid_to_list(Owner), Registered}
 || {Table, Memory, Size} <- Top,
    [Name, Type, Owner] <- [[ets:info(Table, Key) || Key <- [name, type, owner]]],
    is_pid(Owner),
    [{_, Registered}] <- [process_info(Owner, [registered_name])]
],
term_to_binary({Count, Tables}, [compressed]).
