//! `a` and `b` are replaced by `c` and `d`, and only the records of these are left. The lines are
//! the engine's own.

use trunkline_proto::{NodeName, Reason};
use trunkline_reconcile::evidence::TopologyId;
use trunkline_reconcile::{Alarm, Event};

use super::{parse, texts};
use crate::events::record::{Kind, Record};

const LINKS: &str =
    "0 c@h agent_started; 1000 c@h link_up a@h; 1010 c@h link_up b@h; 12000 c@h closed a@h planned
    18000 d@h agent_started; 19000 d@h link_up b@h; 19000 c@h link_up d@h; 19001 d@h link_up c@h
    30000 c@h closed b@h planned; 30000 d@h closed b@h planned";

fn name(alive: &str) -> NodeName {
    format!("{alive}@h").parse().unwrap()
}

fn topology() -> TopologyId {
    TopologyId("web".to_owned())
}

fn listed(added: &[&str], absent: &[&str]) -> Event {
    Event::Listed {
        topology: topology(),
        added: added.iter().copied().map(name).collect(),
        again: Vec::new(),
        absent: absent.iter().copied().map(name).collect(),
        total: 2,
    }
}

fn without_self() -> Event {
    let topology = topology();
    let alarm = Alarm::WithoutSelf;
    Event::Alarm { topology, alarm }
}

fn cannot_connect(alive: &str, reason: Reason) -> Event {
    let peer = name(alive);
    Event::CannotConnect { peer, reason }
}

fn not_started() -> Reason {
    Reason::NotRegistered {
        alive: "app".to_owned(),
        registered: Vec::new(),
        more: 0,
    }
}

/// The incidents if the agent of `c` also logs these events at these seconds.
fn with(events: &[(u64, Event)]) -> Vec<String> {
    let mut records = parse(LINKS);
    for (second, event) in events {
        let mut record = Record::new(1_000_000 + second * 1000, Kind::Log);
        (record.text, record.warning) = (event.to_string().into(), event.is_warning());
        if let Event::CannotConnect { peer, reason } = event
            && !reason.is_lasting()
        {
            record.peer = peer.as_str().into();
        }
        records.push(("c@h", record));
    }
    texts(&records)
}

#[track_caller]
fn assert_one_calm_entry(texts: &[String], end: &str) {
    let is_calm = |it: &str| !it.starts_with('!') && it.ends_with(end);
    assert!(matches!(texts, [only] if is_calm(only)), "{texts:#?}");
}

#[test]
fn deploy_with_new_names_is_one_calm_entry() {
    let a = || name("a");
    let topology = topology();
    let texts = with(&[
        (0, without_self()),
        (11, Event::AlarmOver { topology }),
        (11, listed(&[], &["a"])),
        (11, Event::AskedToLeave { peer: a() }),
        (11, Event::Disconnecting { peer: a() }),
        (17, listed(&["d"], &[])),
        (18, cannot_connect("d", not_started())),
        (29, listed(&[], &["b"])),
        (41, Event::Forgotten { peer: a() }),
        (59, Event::Forgotten { peer: name("b") }),
    ]);
    assert_one_calm_entry(&texts, "c@h and d@h joined");
}

#[test]
fn nodes_that_start_at_once_are_part_of_the_deploy() {
    let records = "0 c agent_started; 0 d agent_started; 1000 c link_up a; 1000 c link_up b; 1100 d link_up a; 1100 d link_up c
        9000 c closed a planned; 15000 c closed b planned";
    assert_one_calm_entry(&texts(&parse(records)), "c and d joined");
}

#[test]
fn node_that_was_dialled_before_its_agent_attached_is_new_unless_it_is_known() {
    let rest =
        "1000 c agent_started; 1100 c link_found a; 1100 c link_found b; 9000 c closed a planned
        12000 d agent_started; 13000 c link_up d; 13000 d link_up b; 15000 c closed b planned";
    let with = |more: &str| texts(&parse(&format!("{more}; {rest}")));
    assert_one_calm_entry(&with("1300 c node"), "; c and d joined");
    for known in ["1300 c attached", "0 e link_found c; 1300 c node"] {
        let texts = with(known).concat();
        assert!(texts.contains("; d joined"), "{texts}");
    }
}

#[test]
fn deploy_is_one_entry_also_if_each_new_node_was_dialled_before_its_agent_attached() {
    let records = "1000 c agent_started; 1200 c link_found b; 1300 c link_up a; 2000 c node; 2400 c closed a planned
        6000 d agent_started; 6500 d link_found b; 6700 d link_up c; 6700 c link_up d; 7100 d node
        7800 c closed b planned; 7800 d closed b planned";
    assert_one_calm_entry(&texts(&parse(records)), "; c and d joined");
}

#[test]
fn later_links_of_a_new_node_are_part_of_the_deploy() {
    let rest =
        "18000 c closed a planned; 22000 d agent_started; 23000 c link_up d; 23000 d link_up b
        25000 c closed b planned";
    let with = |start: &str| texts(&parse(&format!("1000 c agent_started; {start}; {rest}")));
    for start in [
        "1100 c link_found a; 1200 c node; 1300 c link_up b",
        "1100 c link_up a; 9000 c link_up b",
    ] {
        assert_one_calm_entry(&with(start), "; c and d joined");
    }
    for other in [
        "9000 c link_up shell unlisted",
        "9000 b link_up e",
        "90000 c link_up e",
    ] {
        let texts = with(&format!("1100 c link_up a; 1100 c link_up b; {other}"));
        let peer = other.split(' ').nth(3).unwrap();
        let mut words = texts.iter().flat_map(|it| it.split([' ', ',']));
        assert!(words.any(|it| it == peer), "{other}: {texts:#?}");
    }
}

#[test]
fn survivor_of_a_scale_down_soon_after_the_start_replaces_no_node() {
    let records = "0 a agent_started; 0 b agent_started; 0 c agent_started; 1000 a link_up b; 1000 a link_up c; 1000 b link_up c
        9000 c closed a planned; 15000 c closed b planned";
    assert!(!texts(&parse(records)).concat().contains("joined"));
}

#[test]
fn trouble_during_a_deploy_keeps_its_line() {
    for (second, event) in [
        (0, without_self()),
        (18, cannot_connect("d", Reason::CookieMismatch)),
        (18, cannot_connect("other", not_started())),
        (90, cannot_connect("d", not_started())),
        (29, listed(&[], &["b", "other"])),
        (41, Event::Forgotten { peer: name("d") }),
        (900, listed(&[], &["b"])),
    ] {
        let line = match &event {
            Event::CannotConnect { peer, reason } => format!("to {peer} ({})", reason.code()),
            other => other.to_string(),
        };
        let texts = with(&[(second, event)]);
        assert!(texts.concat().contains(&line), "{line}: {texts:#?}");
    }
}

#[test]
fn trouble_of_a_node_that_is_back_under_its_name_keeps_its_line() {
    let restarts = "0 c@h closed a@h planned; 9000 c@h link_up a@h; 30000 c@h closed b@h planned; 39000 c@h link_up b@h";
    let rollback = "200000 c@h closed a@h planned; 209000 c@h link_up a@h";
    let unhealthy = "c@h log fails+its+health+check:+refused+·+a@h+(web)";
    let draining = "a@h log our+own+node+is+draining";
    let unlisted = format!(
        "a@h log {}",
        without_self().to_string().replace([' ', ';'], "+")
    );

    for (more, is_calm) in [
        (format!("5000 {unhealthy}"), true),
        (format!("12000 {unhealthy}"), true),
        (format!("100000 {unhealthy}"), false),
        (format!("100000 {unhealthy}; {rollback}"), false),
        (format!("205000 {unhealthy}; {rollback}"), true),
        (format!("0 {draining}"), true),
        (format!("100000 {draining}"), false),
        (format!("0 {unlisted}"), true),
        (format!("8000 {unlisted}"), false),
        (
            format!("8000 {unlisted}; 20000 a@h log the+answers+look+right+again"),
            true,
        ),
        ("100 a@h agent_stopped; 8000 a@h agent_started".into(), true),
        ("100000 a@h agent_stopped".into(), false),
    ] {
        let all = format!("{restarts}; {more}");
        let mut records = parse(&all);
        for (_, record) in &mut records {
            record.warning = record.event == Kind::Log && !record.text.ends_with("right again");
        }
        let texts = texts(&records);
        assert_eq!(texts.len() == 1, is_calm, "{more}: {texts:#?}");
    }
}
