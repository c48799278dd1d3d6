%% The links and figures of this node. The memory is unknown when the allocators are turned off.
{
    nodes(),
    try erlang:memory(total) catch error:notsup -> undefined end,
    statistics(total_run_queue_lengths),
    erlang:system_info(schedulers_online),
    erlang:system_info(process_count),
    erlang:system_info(process_limit),
    erlang:convert_time_unit(erlang:monotonic_time() - erlang:system_info(start_time), native, millisecond),
    list_to_binary(erlang:system_info(otp_release))
}.
