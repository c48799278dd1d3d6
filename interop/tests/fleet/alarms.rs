//! The alarms about a frozen node and about bad links, at OTP's default `net_ticktime`.

use std::fs;
use std::time::Duration;

use anyhow::Result;
use rustix::process::Signal;
use serde_json::Value;
use trunkline_interop::agent::{Agent, Place};
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::otp::Otp;
use trunkline_interop::process::read_lossy;
use trunkline_interop::wait;

const COOKIE: &str = "QWERTZUIOPASDFGHJKLYX";
const PATIENCE: Duration = Duration::from_secs(240);
const A: &str = "app@10.20.0.1";
const B: &str = "app@10.20.0.2";

/// Two connected nodes. The first has an agent, whose hook appends to the file `hook`.
struct Pair {
    agent: Agent,
    a: Otp,
    b: Otp,
    place: Place,
    other: Host,
    _lab: Lab,
}

impl Pair {
    fn start() -> Result<Self> {
        let lab = Lab::new()?;
        let (host, other) = (lab.host(1)?, lab.host(2)?);
        let flags = [
            "+S",
            "1",
            "+sbwt",
            "none",
            "+sbwtdcpu",
            "none",
            "+sbwtdio",
            "none",
        ];
        let a = Otp::on(&host, A, COOKIE, &flags)?;
        let b = Otp::on(&other, B, COOKIE, &flags)?;
        let place = Place::new(&host, A, COOKIE);
        configure(&place, "")?;
        let pair = Self {
            agent: place.run("agent.log")?,
            a,
            b,
            place,
            other,
            _lab: lab,
        };
        pair.until_status(&["1 of 1 peers connected", " · good, round trip "]);
        Ok(pair)
    }

    /// Waits until `what` returns a text with all `parts`.
    fn until(&self, parts: &[&str], what: impl Fn() -> String) -> String {
        let found = wait::within(PATIENCE, || {
            std::thread::sleep(Duration::from_millis(500));
            Some(what()).filter(|text| parts.iter().all(|part| text.contains(part)))
        });
        found.unwrap_or_else(|| panic!("no {parts:?} in {}\n{}", what(), self.agent.output()))
    }

    fn until_status(&self, parts: &[&str]) -> String {
        self.until(parts, || self.place.say(&["status"]).unwrap().out)
    }

    /// The rest of the first log line with `start`.
    fn until_logged(&self, start: &str) -> String {
        let log = self.until(&[start], || self.agent.output());
        let (_, rest) = log.split_once(start).unwrap();
        rest.lines().next().unwrap().to_owned()
    }

    /// Waits for an event of the hook, and returns its peer.
    fn until_hooked(&self, kind: &str, start: &str) -> Value {
        wait::until(format!("{kind}: {start}"), PATIENCE, || {
            let lines = read_lossy(&self.place.host.dir().join("hook"));
            let batches = lines.lines().flat_map(serde_json::from_str::<Value>);
            let mut events = batches.flat_map(|it| it["events"].as_array().unwrap().clone());
            let is_it =
                |it: &Value| it["kind"] == kind && it["text"].as_str().unwrap().starts_with(start);
            Some(events.find(is_it)?["peer"].clone())
        })
    }

    /// The body, and then the status code.
    fn get(&self, path: &str) -> String {
        let url = format!("http://127.0.0.1:4370{path}");
        let args = ["-s", "-w", "%{http_code}", &url];
        self.place.host.run("curl", &args).unwrap()
    }

    fn has_metric(&self, code: &str, value: u8) -> bool {
        let line = format!("trunkline_alarms{{code=\"{code}\"}} {value}\n");
        self.get("/metrics").contains(&line)
    }
}

fn configure(place: &Place, admin: &str) -> Result<()> {
    let text = format!(
        "[admin]\n{admin}\n[hooks]\non_change = 'cat >> hook'\n[topologies.fixed]\nstrategy = 'epmd'\nhosts = ['{A}', '{B}']\n"
    );
    Ok(fs::write(place.host.dir().join("trunkline.toml"), text)?)
}

#[test]
fn frozen_node_raises_an_alarm_and_a_frozen_host_does_not() -> Result<()> {
    let pair = Pair::start()?;
    assert!(pair.has_metric("node_silent", 0));

    // The node stops first, so that a request is under way when the agent stops.
    pair.a.signal(Signal::STOP);
    std::thread::sleep(Duration::from_millis(1200));
    pair.place.host.stand_still(true);
    std::thread::sleep(Duration::from_secs(15));
    pair.place.host.stand_still(false);
    pair.until_status(&["1 of 1 peers connected", " · good"]);
    assert_eq!(
        pair.agent.count("node_silent", A),
        0,
        "{}",
        pair.agent.output()
    );

    pair.a.signal(Signal::STOP);
    let status = pair.until_status(&["alarms:\n  node_silent  for "]);
    assert!(
        !status.contains("peers connected") && !status.contains("good"),
        "{status}"
    );
    assert!(pair.has_metric("node_silent", 1));
    assert_eq!(
        pair.until_hooked("alarm", "alarm (node_silent)"),
        Value::Null
    );
    let says = "the node has not answered for ";
    let ready = pair.get("/readyz");
    assert!(ready.starts_with(says) && ready.ends_with("200"), "{ready}");
    configure(&pair.place, "unready_when_silent = true")?;
    assert_eq!(pair.place.say(&["reload"])?.code, 0);
    let ready = pair.get("/readyz");
    assert!(ready.starts_with(says) && ready.ends_with("503"), "{ready}");

    // The agent's own connection times out, and so does its next attempt.
    pair.until(&["\"attached\":false", "greeting"], || {
        pair.get("/api/v1/status")
    });
    pair.until_status(&["the node has not answered for ", "node_silent"]);
    pair.a.signal(Signal::CONT);
    let lasted = pair.until_logged("INFO alarm over (node_silent): it lasted ");
    assert!(lasted.contains(" min"), "{lasted}");
    pair.until_hooked("recovery", "alarm over (node_silent)");
    pair.until_status(&["1 of 1 peers connected"]);
    assert!(pair.get("/readyz").ends_with("200"));
    assert!(pair.has_metric("node_silent", 0));
    assert_eq!(pair.agent.count("WARN alarm (node_silent)", A), 1);
    let pauses = pair.agent.pauses();
    assert_eq!(pauses.iter().filter(|it| it.contains(" min")).count(), 1);

    // A short pause is logged too.
    let pauses = || pair.agent.pauses().len();
    let before = pauses();
    pair.a.signal(Signal::STOP);
    pair.until_status(&["the node has not answered for "]);
    pair.a.signal(Signal::CONT);
    wait::until("the pause", PATIENCE, || (pauses() > before).then_some(()));
    Ok(())
}

#[test]
fn link_that_stays_saturated_or_carries_nothing_raises_an_alarm() -> Result<()> {
    let pair = Pair::start()?;
    let shape = "qdisc add dev eth0 root tbf rate 4mbit burst 32kb latency 50ms";
    pair.place
        .host
        .run("tc", &Vec::from_iter(shape.split(' ')))?;
    pair.b
        .eval("register(sink, spawn(fun Drop() -> receive _ -> Drop() end end))")?;
    pair.a.eval(&format!(
        "Data = binary:copy(<<0>>, 65536), register(flood, spawn(fun Send() -> {{sink, '{B}'}} ! Data, Send() end))"
    ))?;
    let saturated = format!("the link to {B} is saturated");
    pair.until_status(&[
        "alarms:\n  link_saturated  for ",
        &saturated,
        " · saturated, ",
    ]);
    assert!(pair.has_metric("link_saturated", 1));
    assert_eq!(pair.until_hooked("alarm", "alarm (link_saturated)"), B);
    pair.a.eval("exit(whereis(flood), kill)")?;
    pair.until_logged("INFO alarm over (link_saturated): it lasted ");
    assert_eq!(
        pair.until_hooked("recovery", "alarm over (link_saturated)"),
        B
    );
    assert!(pair.has_metric("link_saturated", 0));

    // The link is idle, so only its ticks can show this.
    pair.other.firewall(&["ip saddr 10.20.0.1 drop"])?;
    let stalled = format!("the link to {B} carries nothing");
    let headline = format!("1 of 1 peers connected, but the link to {B} is stalled\n");
    pair.until_status(&[&headline, "alarms:\n  link_stalled  for ", &stalled]);
    assert!(pair.has_metric("link_stalled", 1));
    pair.a.eval(&format!("erlang:disconnect_node('{B}')"))?;
    pair.until_logged("INFO alarm over (link_stalled): it lasted ");
    assert_eq!(
        pair.agent.count("WARN alarm (", ""),
        2,
        "{}",
        pair.agent.output()
    );
    Ok(())
}
