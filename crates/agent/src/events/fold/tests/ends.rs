//! Each fault keeps its fix while it lasts, and says when it is over. The lines are those of the
//! engine.

use trunkline_cluster::ClusterEvent;
use trunkline_proto::{NodeName, Reason};
use trunkline_reconcile::evidence::{SourceId, TopologyId, Unknown};
use trunkline_reconcile::note::Note;
use trunkline_reconcile::{Alarm, Event, Membership};

use super::*;
use crate::events::recorder::timeline_kind;

const COOKIES: &str = "(cookie_mismatch): the cookies differ";

fn c() -> NodeName {
    "c@h".parse().unwrap()
}

fn web() -> TopologyId {
    TopologyId("web".to_owned())
}

/// A record of `node` for [`parse`], which [`marked`] completes.
fn log(ms: u64, node: &str, is_warning: bool, is_source: bool, line: &str) -> String {
    let line = line.replace(' ', "+").replace(';', "¦");
    let code = if is_source { "source" } else { "-" };
    let mark = if is_warning { "!" } else { "" };
    format!("{ms} {node} log {mark}{line} - {code}")
}

fn logged(ms: u64, node: &str, event: Event) -> String {
    let event = ClusterEvent::Engine(event);
    let is_source = timeline_kind(&event) == "source";
    log(ms, node, event.is_warning(), is_source, &event.to_string())
}

fn marked(records: &str) -> Vec<(&str, Record)> {
    let mut records = parse(records);
    for (_, record) in &mut records {
        record.warning |= record.text.starts_with('!');
        record.text = record.text.trim_start_matches('!').replace('¦', ";").into();
        record.peer = record.peer.trim_start_matches('-').into();
    }
    records
}

fn first(records: &str) -> Incident {
    fold_with(&marked(records), Deploys::Folded).remove(0)
}

fn refused(ms: u64, node: &str, peer: &str) -> String {
    let (peer, reason) = (peer.parse().unwrap(), Reason::CookieMismatch);
    logged(ms, node, Event::CannotConnect { peer, reason })
}

fn source_failed() -> Event {
    let why = Unknown::new("no such file".into(), "write it".into());
    Event::SourceFailed {
        source: SourceId("web/file".into()),
        why,
        has_answered: true,
    }
}

fn listed_again() -> Event {
    Event::Listed {
        topology: web(),
        added: Vec::new(),
        again: vec![c()],
        absent: Vec::new(),
        total: 3,
    }
}

fn own(membership: Membership) -> Event {
    let node = "a@h".parse().unwrap();
    Event::Membership { node, membership }
}

/// The record of `a@h` at 82 s that ends the fault. A new event must be added here: a warning needs
/// an end in `faults.rs`, and a sample in the test below.
fn end_of(event: &Event) -> Option<String> {
    let topology = web();
    let end = match event.clone() {
        Event::SourceFailed { source, .. } => Event::SourceRecovered { source },
        Event::Alarm { .. } => Event::AlarmOver { topology },
        Event::Guarded { .. } | Event::UnlistedButConnected { .. } => listed_again(),
        Event::Unhealthy { peer, .. } => Event::Healthy { topology, peer },
        Event::CannotConnect { peer, .. } => Event::Forgotten { peer },
        Event::Left { .. } | Event::LeaveFailed { .. } => Event::Returned { topology },
        Event::Membership { .. } | Event::ConnectedAfterLeave { .. } => own(Membership::Joined),
        Event::Note { .. } => {
            let line = event.to_string().replace(' ', "+").replace(';', "¦");
            return Some(format!("82000 a@h note no+longer+so:+{line} - note_over"));
        }
        // A link has records of its own.
        Event::Connected { .. } | Event::Lost { .. } => return None,
        Event::SourceRecovered { .. }
        | Event::Listed { .. }
        | Event::AlarmOver { .. }
        | Event::Foreign { .. }
        | Event::Healthy { .. }
        | Event::RealName { .. }
        | Event::Forgotten { .. }
        | Event::AskedToLeave { .. }
        | Event::Disconnecting { .. }
        | Event::NobodyLeaves
        | Event::Returned { .. }
        | Event::Frozen { .. } => return None,
    };
    Some(logged(82_000, "a@h", end))
}

/// `begin` is at 0 s, and `end` at 82 s.
#[track_caller]
fn assert_ends(begin: &str, fix: &str, end: &str) {
    let others = "9000 a@h link_up x@h; 9500 x@h attached; 9600 a@h alarm_over other";
    let open = first(&format!("{begin}; {others}"));
    assert!(open.text.ends_with(fix), "{open:?}");
    assert_eq!(open.over_after_ms, None, "{open:?}");

    let over = first(&format!("{begin}; {others}; {end}"));
    assert!(over.text.ends_with(" after 82 s"), "{over:?}");
    assert!(!over.text.contains(fix), "{over:?}");
    assert_eq!(over.over_after_ms, Some(82_000), "{over:?}");
}

#[test]
fn each_fault_of_the_engine_has_its_fix_until_it_ends() {
    let (missing, size, why) = (3, 4, String::new);
    let alarm = |alarm| Event::Alarm {
        topology: web(),
        alarm,
    };
    let note = |note| Event::Note {
        source: SourceId("web/dns".into()),
        note,
    };
    #[rustfmt::skip]
    let faults = [
        source_failed(),
        alarm(Alarm::Empty),
        alarm(Alarm::WithoutSelf),
        alarm(Alarm::Shrunk { missing, size }),
        alarm(Alarm::TooFew { expected: 3 }),
        Event::Guarded { topology: web(), missing, size },
        Event::UnlistedButConnected { peer: c() },
        Event::Unhealthy { topology: web(), peer: c(), why: why() },
        Event::CannotConnect { peer: c(), reason: Reason::CookieMismatch },
        Event::Left { topology: web(), disconnects: true },
        Event::LeaveFailed { topology: web(), why: why() },
        own(Membership::Draining),
        own(Membership::Left),
        Event::ConnectedAfterLeave { peer: c() },
    ];
    for fault in faults {
        let (line, end) = (fault.to_string(), end_of(&fault).unwrap());
        let (_, fix) = line.rsplit_once(" · ").unwrap();
        assert_ends(&logged(0, "a@h", fault), fix, &end);
    }
    for fault in [
        note(Note::with_fix("h is skipped", "rename it")),
        note("h is skipped; rename it".to_owned().into()),
    ] {
        let end = end_of(&fault).unwrap();
        assert_ends(&logged(0, "a@h", fault), "rename it", &end);
    }
}

#[test]
fn each_alert_and_alarm_has_its_fix_until_it_ends() {
    let linked = "82000 b@h link_up c@h";
    let apart = "b@h and c@h can't connect";
    let repaired = log(82_000, "a@h", false, false, "b@h and c@h can connect again");
    let unique = "two nodes no longer answer with this name · c@h";
    let unique = log(82_000, "a@h", false, false, unique);
    #[rustfmt::skip]
    let table: [(&str, &str, &str); 8] = [
        (&format!("{apart}, so the nodes can't all be in one cluster"), "a@h", &repaired),
        (&format!("a join is held back: {apart}"), "a@h", linked),
        ("a join is held back: the name of c@h doesn't resolve on b@h", "a@h", linked),
        (&format!("this node was connected although {apart}, so OTP has cut links"), "a@h", linked),
        ("b@h can't connect to the visible node g@h, which no source lists", "a@h", "82000 b@h closed g@h unlisted"),
        ("two nodes have the name c@h", "c@h", &unique),
        ("cannot connect (kept_out): this node is alone", "c@h", "82000 a@h link_found c@h"),
        ("not attached (cookie_mismatch): the node refuses the agent's cookie", "a@h", "82000 a@h attached"),
    ];
    for (what, place, end) in table {
        let line = format!("{what} · {place} · fix it");
        assert_ends(&log(0, "a@h", true, false, &line), "fix it", end);
    }

    let mut records = parse("0 a alarm link_saturated c; 82000 a alarm_over link_saturated c");
    records[0].1.text = "alarm: full · c · fix it".into();
    assert_eq!(texts(&records[..1]), ["! a: alarm: full · c · fix it"]);
    assert_eq!(texts(&records)[0], "! a: alarm: full · c; over after 82 s");
}

#[test]
fn failed_dials_name_who_cannot_connect_to_whom() {
    let told = |pairs: &[[&str; 2]]| {
        let lines = pairs.iter().map(|[node, peer]| refused(0, node, peer));
        let text = first(&Vec::from_iter(lines).join(";")).text;
        let (text, fix) = text.split_once(" · ").unwrap();
        assert_eq!(fix, Reason::CookieMismatch.cure());
        text.replace(&format!(" {COOKIES}"), "")
    };
    let [a, b, c, d] = ["a@h", "b@h", "c@h", "d@h"];
    let to_c = "a@h and b@h cannot connect to c@h";
    assert_eq!(told(&[[a, c], [b, c]]), to_c);
    assert_eq!(told(&[[c, a], [c, b], [a, c], [b, c]]), to_c);
    assert_eq!(told(&[[c, a], [c, b]]), "c@h cannot connect to a@h and b@h");
    assert_eq!(
        told(&[[a, c], [b, c], [a, d]]),
        format!("{to_c} (and 1 more like it)")
    );
}

#[test]
fn failed_dials_are_over_when_all_their_links_are_up() {
    let refusals = format!("{}; {}", refused(0, "a@h", "c@h"), refused(5, "b@h", "c@h"));
    let one = format!("{refusals}; 80000 a@h link_up c@h");
    assert_eq!(first(&one).over_after_ms, None);
    assert_eq!(
        first(&format!("{one}; 82000 b@h link_up c@h")).text,
        format!("a@h and b@h cannot connect to c@h {COOKIES}; back after 82 s")
    );

    let unwatched = first(&format!("{one}; 81000 b@h agent_stopped"));
    assert!(unwatched.text.ends_with("differ; no longer reported"));
    assert_eq!(unwatched.over_after_ms, None);
}

#[test]
fn order_to_start_a_node_goes_when_it_runs_with_another_fault() {
    let line = "cannot connect (not_registered): no such node · c@h · start the node";
    let absent = log(0, "a@h", true, false, line);
    let records = format!("{absent}; {}", refused(20_000, "a@h", "c@h"));
    let told = texts(&marked(&records));
    assert!(told[0].ends_with("node; no longer reported"), "{told:?}");
    assert!(told[1].ends_with(Reason::CookieMismatch.cure()), "{told:?}");
}

#[test]
fn restart_of_the_agent_ends_no_fault_and_keeps_the_fix_of_one_that_it_reports_again() {
    let failed = |ms| logged(ms, "a@h", source_failed());
    let stopped = format!("{}; 20000 a@h agent_stopped", failed(0));
    let restarted = format!("{stopped}; 30000 a@h agent_started");
    for (records, ending) in [
        (stopped, "web/file · write it"),
        (restarted.clone(), "web/file; no longer reported"),
        (format!("{restarted}; {}", failed(30_100)), "write it"),
        (format!("{restarted}; {}", failed(900_000)), "reported"),
    ] {
        let incident = first(&records);
        assert!(incident.text.ends_with(ending), "{incident:?}");
        assert_eq!(incident.over_after_ms, None);
    }
}

#[test]
fn loss_is_over_when_its_node_is_no_longer_listed() {
    let forgotten = logged(82_000, "a@h", Event::Forgotten { peer: c() });
    for (loss, ending) in [
        ("0 a@h closed c@h", "; not back, and no longer listed"),
        ("0 a@h timeout c@h", "and no source lists c@h any more"),
    ] {
        assert_eq!(first(loss).over_after_ms, None);
        let incident = first(&format!("{loss}; {forgotten}"));
        assert!(incident.text.ends_with(ending), "{incident:?}");
        assert_eq!(incident.over_after_ms, Some(82_000));
        assert_eq!(incident.whole_after_ms, None);
    }
}

#[test]
fn crash_is_not_over_when_only_the_cuts_of_global_are_back() {
    let records = "0 a closed b; 0 b crashed; 5 a disconnect c; 900 a link_up c";
    assert_eq!(first(records).over_after_ms, None);
    let back = first(&format!("{records}; 5000 a link_up b"));
    assert_eq!(back.over_after_ms, Some(5000));
}

#[test]
fn end_of_a_node_that_only_its_own_agent_saw_is_a_loss() {
    let killed = "0 a detached closed; 1000 a detached not_registered";
    let ended = "! a has ended: it crashed or was stopped";
    assert_eq!(first(killed).kind, "loss");
    check(killed, &[&format!("{ended}; not back")]);
    check(
        &format!("{killed}; 82000 a attached; 82010 a link_up b; 82500 a restarted"),
        &[&format!("{ended}; restarted, and back after 82 s")],
    );
    check(
        "0 a detached closed; 30 a crashed; 40 a agent_stopped",
        &["! a crashed: it ended with signal 9; not back"],
    );
}

#[test]
fn node_that_only_closed_the_connection_of_its_agent_has_not_ended() {
    check(
        "0 a detached closed; 2000 a attached",
        &["a: not attached; attached after 2 s"],
    );
    check(
        "0 a agent_started; 10 a detached closed",
        &["the agent of a started", "a: not attached"],
    );
}

#[test]
fn removal_of_a_topology_ends_only_its_own_faults() {
    let failed = logged(0, "a@h", source_failed());
    let begin = format!("{failed}; 5000 a@h note other - topology_removed");
    assert_ends(&begin, "write it", "82000 a@h note web - topology_removed");
}

#[test]
fn peer_that_has_left_the_list_has_no_fix_until_it_is_listed_again() {
    let absent = Event::Listed {
        topology: web(),
        added: Vec::new(),
        again: Vec::new(),
        absent: vec![c()],
        total: 2,
    };
    let records = [refused(0, "a@h", "c@h"), logged(20_000, "a@h", absent)].join("; ");
    assert!(first(&records).text.ends_with("differ; no longer reported"));

    let again = logged(40_000, "a@h", listed_again());
    let text = first(&format!("{records}; {again}")).text;
    assert!(text.ends_with(Reason::CookieMismatch.cure()), "{text}");
}

#[test]
fn node_that_is_kept_out_does_not_blame_its_healthy_peer() {
    let cause = "a@h and b@h can't connect".to_owned();
    let (peer, reason) = (c(), Reason::KeptOut { cause });
    let text = first(&logged(0, "a@h", Event::CannotConnect { peer, reason })).text;
    assert!(text.starts_with("a@h: this node is alone"), "{text}");
    assert!(!text.contains("c@h"), "{text}");
}
