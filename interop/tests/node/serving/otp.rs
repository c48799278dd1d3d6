//! Calls from OTP.

use anyhow::Result;
use trunkline_interop::otp::Otp;

use crate::serving::{COOKIE, NAME, Server};

/// Each expression has to match. `N` is the Rust node, and `Next()` receives a message.
const CASES: &[&str] = &[
    "3 = erpc:call(N, calc, sum, [1, 2])",
    "3 = rpc:call(N, erlang, apply, [calc, sum, [1, 2]])",
    "3 = rpc:block_call(N, calc, sum, [1, 2])",
    "[{ok, 1}, {ok, 1}] = erpc:multicall([N, N], calc, sum, [1])",
    "{[1], []} = rpc:multicall([N], calc, sum, [1])",
    "A = [rand:bytes(3000000), fun() -> N end], true = A == erpc:call(N, calc, echo, A)",
    "L = lists:seq(1, 500), L = [erpc:receive_response(R) || R <- [erpc:send_request(N, calc, sum, [I]) || I <- L]]",
    "erpc:cast(N, calc, tell, [self()]), {told, _} = Next()",
    "rpc:cast(N, calc, tell, [self()]), {told, _} = Next()",
    "rpc:eval_everywhere([N], calc, tell, [self()]), {told, _} = Next()",
    "P = spawn(N, calc, tell, [self()]), {told, P} = Next()",
    "{P, R} = spawn_monitor(N, calc, sum, []), {'DOWN', R, _, P, normal} = Next()",
    "{P, R} = spawn_monitor(N, calc, wait, []), exit(P, kill), {'DOWN', R, _, P, killed} = Next()",
    "R = spawn_request(N, calc, sum, [], [{monitor, [{tag, t}]}]), {spawn_reply, R, ok, P} = Next(), {t, R, _, P, normal} = Next()",
    "process_flag(trap_exit, true), P = spawn_link(N, no, f, []), {'EXIT', P, {undef, _}} = Next()",
    "{'EXIT', {{exception, undef, [{no, f, 1, []}]}, _}} = (catch erpc:call(N, no, f, [1]))",
    "{'EXIT', {{exception, {panic, <<\"on purpose\">>, _}, _}, _}} = (catch erpc:call(N, calc, panic, []))",
    "{'EXIT', {exception, why}} = (catch erpc:call(N, erlang, exit, [why]))",
    "[{throw, why}] = erpc:multicall([N], erlang, throw, [why])",
    "[{badrpc, {'EXIT', {why, [_]}}} = rpc:C(N, erlang, error, [why]) || C <- [call, block_call]]",
    "[true = rpc:C(N, erlang, F, [why]) == rpc:C(node(), erlang, F, [why], 60000) || C <- [call, block_call], F <- [exit, throw]]",
    "{badrpc, timeout} = rpc:call(N, calc, wait, [], 10)",
    "[{'EXIT', {rust_node_cannot_run_funs, _}} = (catch erlang:S(N, fun() -> ok end)) || S <- [spawn, spawn_link, spawn_monitor]]",
    "{'EXIT', {{exception, rust_node_cannot_run_funs, _}, _}} = (catch erpc:call(N, fun() -> ok end))",
    "N = erpc:call(N, erlang, node, []), true = [node()] == erpc:call(N, erlang, nodes, [])",
    "[N] = erpc:call(N, erlang, nodes, [[this, hidden]]), {badrpc, {'EXIT', {badarg, _}}} = rpc:call(N, erlang, nodes, [odd])",
    "true = erpc:call(N, erlang, is_process_alive, [erpc:call(N, erlang, whereis, [double])])",
    "60 = erpc:call(N, net_kernel, get_net_ticktime, [])",
    "T = gen_server:call(net_kernel, ticktime), T = gen_server:call({net_kernel, N}, ticktime)",
    "{started, started} = erpc:call(N, init, get_status, [])",
    "{init, N} ! {self(), get_status}, {init, {started, started}} = Next()",
    "{rex, N} ! {self(), features_request}, {features_reply, N, [erpc]} = Next()",
    "{[], [N]} = rpc:sbcast([N], nobody, hi)",
    "{[N], []} = rpc:sbcast([N], double, {call, {self(), t}, 1}), {t, 2} = Next()",
    "42 = gen_server:call({double, N}, 21, infinity)",
];

#[test]
fn otp_calls_exported_and_built_in_functions() -> Result<()> {
    let mut failures = Vec::new();
    let server = Server::start()?;
    server.export();
    let otp = Otp::start(&server.epmd, "app@127.0.0.1", COOKIE, &[])?;
    for case in CASES {
        let result = otp.eval(&format!(
            "N = '{NAME}', Next = fun() -> receive M -> M end end, {case}, ok"
        ));
        failures.extend(result.err().map(|error| format!("{error}")));
    }
    assert!(failures.is_empty(), "{failures:#?}");
    Ok(())
}
