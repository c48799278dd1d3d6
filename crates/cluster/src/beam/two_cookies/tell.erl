%% Makes this node use the old cookie for the nodes in `With`, and its own for those in `Without`. See `keep.erl`.
[
    begin Pid ! {cookies, self(), With, Without, Links}, receive cookies -> ok after 5000 -> timeout end end
    || Pid <- [whereis(trunkline_cookies)], is_pid(Pid)
].
