use std::fs;
use std::sync::{Arc, Mutex};

use anyhow::Result;
use axum::http::StatusCode;
use axum::routing::post;
use axum::{Json, Router};
use serde_json::Value;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;
use trunkline_interop::otp::Epmd;
use trunkline_interop::process::read_lossy;
use trunkline_interop::wait;

use crate::service::site::{A, B, COOKIE, PATIENCE, Site, node, until_says};

type Bodies = Arc<Mutex<Vec<Value>>>;

/// The URL of a server that throttles the first request, and the bodies that it gets.
fn webhook(runtime: &Runtime) -> Result<(String, Bodies)> {
    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0"))?;
    let url = format!("http://{}/hush", listener.local_addr()?);
    let bodies = Bodies::default();
    let kept = Arc::clone(&bodies);
    let take = async move |Json(body)| {
        let mut kept = kept.lock().unwrap();
        kept.push(body);
        if kept.len() == 1 {
            StatusCode::TOO_MANY_REQUESTS
        } else {
            StatusCode::NO_CONTENT
        }
    };
    runtime.spawn(axum::serve(listener, Router::new().route("/hush", post(take))).into_future());
    Ok((url, bodies))
}

#[test]
fn hooks_learn_of_joins_losses_and_alarms() -> Result<()> {
    let (epmd, runtime) = (Epmd::start()?, Runtime::new()?);
    let (url, bodies) = webhook(&runtime)?;
    let (_a, b) = (node(&epmd, A, COOKIE)?, node(&epmd, B, COOKIE)?);
    let command = r#"cat >>json; echo "$TRUNKLINE_TEXT" >>text"#;
    let hooks = format!("[hooks]\ntimeout = '120s'\non_change = '{command}'\nwebhook = '{url}'");
    let site = Site::new(&epmd, &format!("[node]\nname = '{A}'\n{hooks}"))?;
    let file = |name| site.desk.dir().join(name);
    let agent = site.run()?;
    let until = |kind: &str, line: &str| {
        let event = format!(r#""kind":"{kind}","peer":"{B}""#);
        wait::until(kind, PATIENCE, || {
            Value::from(bodies.lock().unwrap().get(1..)?)
                .to_string()
                .find(&event)?;
            read_lossy(&file("json")).find(&event)?;
            read_lossy(&file("text")).find(line)
        })
    };
    until("join", "a@127.0.0.1: connected · b@127.0.0.2\n");
    drop(b);
    until("loss", "connection_closed");
    let b = node(&epmd, B, "another")?;
    until("alarm", "cookie_mismatch");

    // Hooks that fail, after a reload.
    let config = read_lossy(&file("trunkline.toml")).replace(command, "sleep 1000 # hush");
    fs::write(
        file("trunkline.toml"),
        config.replace("/hush", "/hush/gone").replace("120s", "2s"),
    )?;
    assert_eq!(
        site.desk.json(&["reload", A, "--json"])?.1["settings"],
        true
    );
    drop(b);
    let _b = node(&epmd, B, COOKIE)?;
    until_says(&agent, "it was killed after 2s · [hooks] on_change");
    until_says(&agent, "answers with status 404 · [hooks] webhook");
    assert!(!agent.output().contains("hush"), "{}", agent.output());
    Ok(())
}

/// `exec` reaps processes, and must leave those of its agent alone.
#[test]
fn programs_of_the_agent_keep_their_exit_status_under_exec() -> Result<()> {
    let epmd = Epmd::start()?;
    // The background job keeps the pipes open, so the agent asks for the status long after the
    // shell has ended.
    let topology =
        "[topologies.program]\nstrategy = 'exec'\ncommand = ['sh', '-c', 'sleep 0.3 & exit 7']";
    let site = Site::new(
        &epmd,
        &format!("[node]\nname = '{A}'\n[hooks]\non_change = 'exit 9'\n{topology}"),
    )?;
    let mut agent = site
        .desk
        .start(&["exec", "--", "sleep", "300"], "exec.log")?;
    until_says(&agent, "it ended with exit status: 7");
    until_says(&agent, "the hook failed: it ended with exit status: 9");
    agent.signal(rustix::process::Signal::TERM);
    agent.wait(PATIENCE);
    Ok(())
}

#[test]
fn crash_under_exec_reaches_the_hook() -> Result<()> {
    let epmd = Epmd::start()?;
    let site = Site::new(
        &epmd,
        &format!("[node]\nname = '{A}'\n[hooks]\non_change = 'cat >json'"),
    )?;
    // On an overloaded machine the hook can miss its one second.
    wait::until("the hook has run", PATIENCE, || {
        site.desk.say(&["exec", "--", "sh", "-c", "exit 3"]).ok()?;
        read_lossy(&site.desk.dir().join("json")).find("the node ended with exit code 3")
    });
    Ok(())
}

#[test]
fn only_the_agent_needs_the_url_of_the_webhook() -> Result<()> {
    let lines = format!("[node]\nname = '{A}'\n[hooks]\nwebhook = {{ env = 'UNSET' }}");
    let site = Site::new(&Epmd::start()?, &lines)?;
    for (verb, code) in [("env", 0), ("discover", 0), ("run", 2)] {
        let said = site.desk.say(&[verb])?;
        assert_eq!(said.code, code, "{verb}: {said:?}");
    }
    Ok(())
}
