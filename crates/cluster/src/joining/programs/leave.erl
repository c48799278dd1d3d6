%% Sends `Why` to this node's agent, and ends all visible links without a report to other nodes.
catch erlang:send(trunkline_agent, Why),
global:disconnect().
