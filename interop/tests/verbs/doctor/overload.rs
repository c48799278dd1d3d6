//! An overloaded member, as `doctor`, `top` and its agent show it.

use anyhow::Result;
use serde_json::Value;
use trunkline_interop::agent::Place;
use trunkline_interop::otp::Otp;
use trunkline_interop::pty::Pty;
use trunkline_interop::wait;

use crate::doctor::site::{COOKIE, PATIENCE, Site, connect, node_on};

const A: &str = "app@10.20.0.1";
const B: &str = "app@10.20.0.2";

/// Starts processes that are always ready to run, until `stop`. Each turn holds the scheduler for a
/// millisecond and uses no processor, so the wait is about the same on every machine.
fn start(node: &Otp, count: u32, priority: &str) -> Result<String> {
    node.eval(&format!(
        "erts_debug:set_internal_state(available_internal_state, true),
         process_flag(priority, max),
         Work = fun Work() -> erts_debug:set_internal_state(sleep, 1), erlang:yield(), Work() end,
         persistent_term:put(workers, [spawn_opt(Work, [{{priority, {priority}}}]) || _ <- lists:seq(1, {count})])"
    ))
}

fn stop(node: &Otp) -> Result<String> {
    node.eval(
        "process_flag(priority, max), [exit(P, kill) || P <- persistent_term:get(workers)], ok",
    )
}

#[test]
fn overloaded_member_is_named_with_its_run_queue_and_stays_ready() -> Result<()> {
    let site = Site::new()?;
    let a = site.node("app", "")?;
    let b = node_on(&site.lab.host(2)?, "app", "")?;
    connect(&a, &b);
    let place = Place::new(&site.server, A, COOKIE);
    place.list(&[A, B])?;
    let agent = place.run("agent.log")?;
    let get = |path: &str| {
        let url = format!("http://127.0.0.1:4370{path}");
        site.server.run("curl", &["-s", "-w", "%{http_code}", &url])
    };
    let is_ready = || get("/readyz").is_ok_and(|it| it.ends_with("200"));
    wait::until("ready", PATIENCE, || is_ready().then_some(()));

    // This `top` takes one sample, so it never finds that an overload lasts.
    let desk = Place::new(&site.desk, A, COOKIE);
    let pty = Pty::start(&desk.command(&["top", B, "--interval", "10m", "--timeout", "20s"]))?;
    pty.shows("2 of 2 members up")?;

    // A long run queue of low priority delays no other process much.
    start(&b, 200, "low")?;
    let out = site.doctor(&[A, "--timeout", "20s"])?;
    let warning = format!("! members   {B} is overloaded: it has a run queue of ");
    assert!(out.code == 0 && out.out.contains(&warning), "{out:?}");
    pty.press("jp")?;
    pty.shows(&format!("Processes of {B}"))?;
    pty.shows(" processes · scanned ")?;
    stop(&b)?;
    let scanner = "[Priority || P <- processes(), [{_, Keys}, {_, Priority}] <- [process_info(P, [dictionary, priority])],
                                lists:member({'$process_label', trunkline_top}, Keys)]";
    assert_eq!(b.eval(scanner)?, "[normal]");
    drop(pty);

    start(&a, 1200, "normal")?;
    let failure = format!("✗ members   {A} is overloaded: it has a run queue of 12");
    for node in [A, B] {
        let out = site.doctor(&[node])?;
        assert!(out.code == 1 && out.out.contains(&failure), "{out:?}");
        assert!(
            !out.out.contains("MTU") && out.out.matches('✗').count() == 1,
            "{out:?}"
        );
    }

    // `top` reads it directly, and through another member.
    let snapshot: Value = desk.say(&["top", A, "--json"])?.out.parse()?;
    let members = &snapshot["members"];
    assert_eq!(members[0]["overloaded"], true, "{snapshot}");
    assert_eq!(
        (&members[1]["state"], &members[1]["overloaded"]),
        (&"up".into(), &Value::Null)
    );
    let pty = Pty::start(&desk.command(&["top", B, "--timeout", "20s"]))?;
    pty.shows(&format!("! overloaded: {A} has a run queue of 12"))?;
    pty.press("p")?;
    pty.shows(&format!("Processes of {A}"))?;
    pty.shows(" processes · scanned ")?;
    drop(pty);

    let alarm = "alarm (node_overloaded): the node is overloaded";
    let is_raised = wait::within(PATIENCE, || {
        assert!(is_ready(), "{}", agent.output());
        std::thread::sleep(std::time::Duration::from_millis(500));
        agent.output().contains(alarm).then_some(())
    });
    assert!(is_raised.is_some() && is_ready(), "{}", agent.output());
    assert!(get("/metrics")?.contains("trunkline_alarms{code=\"node_overloaded\"} 1\n"));
    stop(&a)?;
    wait::until("the alarm ends", PATIENCE, || {
        (agent.count("alarm over (node_overloaded)", A) == 1).then_some(())
    });
    let events = place.say(&["events"])?.out;
    assert!(events.contains(alarm), "{events}");
    Ok(())
}
