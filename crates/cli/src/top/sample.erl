%% The figures of this node. Mailboxes are read only if it has at most Limit processes.
%% The pass over all processes uses only compiled functions, because a fun of this program is interpreted.
(fun() ->
    Count = erlang:system_info(process_count),
    Queue = case Count =< Limit of
        true ->
            All = processes(),
            Size = lists:zipwith(fun erlang:process_info/2, All, lists:duplicate(length(All), message_queue_len)),
            [
                {pid_to_list(Pid), Name, Length, Memory, Function}
             || {{_, Length}, Pid} <- lists:sublist(lists:reverse(lists:keysort(1, lists:zip(Size, All))), 10),
                Length > 0,
                [{_, Name}, {_, Memory}, {_, Function}] <- [process_info(Pid, [registered_name, memory, current_function])]
            ];
        false -> undefined
    end,
    {
        nodes(),
        erlang:system_info(otp_release),
        erlang:convert_time_unit(erlang:monotonic_time() - erlang:system_info(start_time), native, second),
        try erlang:memory([total, processes, binary, ets, code, atom]) catch error:notsup -> [] end,
        statistics(total_run_queue_lengths),
        erlang:system_info(schedulers_online),
        {Count, erlang:system_info(process_limit)},
        {erlang:system_info(port_count), erlang:system_info(port_limit)},
        {erlang:system_info(atom_count), erlang:system_info(atom_limit)},
        Queue
    }
end)().
