//! A name server that is down, an address family that fails, and healthy servers that look alike.
//! The clock is simulated.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Once};
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout, timeout_at};
use trunkline_discovery::dns::{Family, Resolver, Said};
use trunkline_discovery::{Report, strategies};

use crate::support::dns_server::{A, AAAA, Answer, Asked, DnsServer, Rr, SRV};
use crate::support::{self, DEADLINE, Running, line, nodes};

/// How long the first of two servers has to answer.
const SHARE: Duration = Duration::from_secs(DEADLINE.as_secs() / 2);
const NXDOMAIN: Answer = Answer::Code(3);
const SERVFAIL: Answer = Answer::Code(2);
const EMPTY: Answer = Answer::Records(Vec::new());
const DNS: &str = "strategy = 'dns'\nquery = 'app.internal'";
const V4: &str = "app@10.0.0.1";
const V6: &str = "app@fdaa::1";

static LOG: Mutex<Vec<u8>> = Mutex::new(Vec::new());

struct Log;

impl io::Write for Log {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        LOG.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The levels of the log's lines about `server`.
fn logged(server: &DnsServer) -> Vec<String> {
    let log = String::from_utf8(LOG.lock().unwrap().clone()).unwrap();
    let name = format!("the name server {} ", server.address);
    let lines = log.lines().filter(|line| line.contains(&name));
    lines.map(|line| line.trim()[..4].to_owned()).collect()
}

async fn serve(script: impl Fn(&Asked) -> Answer + Send + Sync + 'static) -> DnsServer {
    static SUBSCRIBER: Once = Once::new();
    SUBSCRIBER.call_once(|| {
        let log = tracing_subscriber::fmt().without_time().with_ansi(false);
        log.with_writer(|| Log).init();
    });
    support::fast_clock();
    DnsServer::serve(script).await
}

/// Every name has one host with both families.
fn zone(asked: &Asked) -> Answer {
    let record = match asked.kind {
        A => Rr::address(&asked.name, "10.0.0.1"),
        AAAA => Rr::address(&asked.name, "fdaa::1"),
        SRV => Rr::srv(&asked.name, 9100, "one.internal"),
        _ => return EMPTY,
    };
    vec![record].into()
}

/// Answers only the resolver's third attempt, which has no EDNS, after three seconds.
fn slow(asked: &Asked) -> Answer {
    asked.edns.map_or_else(|| zone(asked), |_| Answer::Silence)
}

fn options(options: &str, servers: &[&DnsServer]) -> String {
    let servers: Vec<_> = servers.iter().map(|it| it.address.to_string()).collect();
    format!("{options}\nnameservers = {servers:?}")
}

fn start(text: &str, servers: &[&DnsServer], me: &str) -> Running {
    support::start(&options(text, servers), Some(me))
}

fn resolver(servers: &[&DnsServer]) -> Resolver {
    let servers = servers.iter().map(|it| it.address).collect();
    Resolver::with_servers(servers).with_deadline(DEADLINE)
}

async fn reports(running: &mut Running, time: Duration) -> Vec<Report> {
    let until = Instant::now() + time;
    let mut reports = Vec::new();
    while let Ok(report) = timeout_at(until, running.reports.recv()).await {
        reports.extend(report);
    }
    reports
}

/// Every source answers before a server can time out, and only `node` is listed.
async fn assert_boots(running: &mut Running, node: &str) {
    let reports = reports(running, SHARE / 2).await;
    for source in &running.handles {
        let has_answered = reports.iter().any(|it| it.source == *source.id());
        assert!(has_answered, "{}: {reports:?}", source.id());
    }
    let mut listed: Vec<_> = reports.iter().flat_map(nodes).collect();
    listed.dedup();
    assert_eq!(listed, [node]);
}

/// No source fails or has a note, for longer than a lookup can take.
async fn assert_quiet(running: &mut Running) {
    let reports = reports(running, DEADLINE + SHARE).await;
    assert!(!reports.is_empty());
    for report in reports {
        assert_eq!(report.answer.unwrap().notes, [""; 0]);
    }
}

#[tokio::test]
async fn first_server_that_is_down_delays_no_strategy_and_gets_one_warning() {
    let kubernetes = "strategy = 'kubernetes_dns'\nservice = 'web'";
    for (text, node) in [
        (DNS, V4),
        (&format!("{DNS}\nresource_types = ['srv']"), V4),
        (kubernetes, V4),
        (
            &format!("{kubernetes}\nnamespace = 'shop'"),
            "app@one.internal",
        ),
        ("strategy = 'fly'\napp = 'hello'", V6),
    ] {
        let down = serve(|_| Answer::Silence).await;
        let good = serve(move |asked| match asked.kind {
            AAAA if node == V4 => EMPTY,
            _ => zone(asked),
        })
        .await;
        let mut running = start(text, &[&down, &good], node);
        assert_boots(&mut running, node).await;
        for report in reports(&mut running, SHARE * 2).await {
            assert!(report.answer.is_ok(), "{report:?}");
        }
        assert_eq!(logged(&down), ["WARN"], "{text}");
        assert_eq!(logged(&good), [""; 0], "{text}");
    }
}

#[tokio::test]
async fn server_is_named_once_for_each_outage_by_all_topologies() {
    let is_up = Arc::new(AtomicBool::new(true));
    let state = Arc::clone(&is_up);
    let first = serve(move |asked| match state.load(Ordering::SeqCst) {
        true => zone(asked),
        false => Answer::Silence,
    })
    .await;
    let second = serve(zone).await;
    let mut one = start(DNS, &[&first, &second], V4);
    let mut two = start(DNS, &[&first, &second], V4);

    for (up, lines) in [
        (true, &[][..]),
        (false, &["WARN"]),
        (true, &["WARN", "INFO"]),
        (false, &["WARN", "INFO", "WARN"]),
    ] {
        is_up.store(up, Ordering::SeqCst);
        let both = tokio::join!(reports(&mut one, DEADLINE), reports(&mut two, DEADLINE));
        assert!([both.0, both.1].concat().iter().all(|it| it.answer.is_ok()));
        assert_eq!(logged(&first), lines);
    }
}

#[tokio::test]
async fn slow_first_server_outranks_a_second_that_lacks_the_name() {
    for absence in [NXDOMAIN, EMPTY] {
        let first = serve(slow).await;
        // It wins the race for one name, and must not come first for the other.
        let public = serve(move |asked| match asked.name.as_str() {
            "www.example" => zone(asked),
            _ => absence.clone(),
        })
        .await;
        let resolver = resolver(&[&first, &public]).fresh();
        for name in ["www.example", "app.internal"].repeat(2) {
            let found = resolver.lookup(name, Family::V4).await;
            assert_eq!(found.unwrap().len(), 1, "{name}");
        }
        assert!(public.asked().iter().any(|it| it.name == "app.internal"));
        sleep(SHARE).await;
        assert_eq!(logged(&first), [""; 0]);
    }
}

#[tokio::test]
async fn server_that_is_too_slow_for_a_short_lookup_is_not_named() {
    // It answers the second query that it gets, however often the first is repeated.
    let first_id = Mutex::new(None);
    let first =
        serve(
            move |asked| match *first_id.lock().unwrap().get_or_insert(asked.id) == asked.id {
                true => Answer::Silence,
                false => zone(asked),
            },
        )
        .await;
    let second = serve(zone).await;
    let hasty = resolver(&[&first, &second]).with_deadline(Duration::from_millis(2500));
    hasty.lookup("app.internal", Family::V4).await.unwrap();
    sleep(SHARE).await;
    assert_eq!(logged(&first), [""; 0]);
}

#[tokio::test]
async fn absence_from_a_later_server_counts_when_the_first_has_timed_out() {
    let down = serve(|_| Answer::Silence).await;
    let second = serve(|asked| if asked.kind == SRV { NXDOMAIN } else { EMPTY }).await;
    let resolver = resolver(&[&down, &second]);

    let begun = Instant::now();
    let failure = resolver.srv("app.internal").await.unwrap_err();
    assert!(begun.elapsed() >= SHARE);
    assert!(failure.said().eq(&[Said::Timeout, Said::NoSuchName]));

    // Later lookups don't wait again, and have the same text.
    let begun = Instant::now();
    assert_eq!(resolver.srv("app.internal").await, Err(failure));
    assert_eq!(resolver.txt("app.internal").await, Ok(Vec::new()));
    assert!(begun.elapsed() < SHARE);
}

#[tokio::test]
async fn first_server_that_drops_one_question_stays_first_and_is_not_named() {
    let first = serve(|asked| match asked.kind {
        AAAA => Answer::Silence,
        _ => zone(asked),
    })
    .await;
    let public = serve(|asked| if asked.kind == AAAA { EMPTY } else { NXDOMAIN }).await;
    // Its other answers are further apart than a timeout.
    let seldom = format!("{DNS}\npolling_interval = '25s'");
    let mut running = start(&seldom, &[&first, &public], V4);
    assert_boots(&mut running, V4).await;
    assert_quiet(&mut running).await;
    assert_quiet(&mut running).await;
    assert_eq!(logged(&first), [""; 0]);
}

#[tokio::test]
async fn servers_that_are_all_down_are_only_named_by_the_error() {
    let one = serve(|_| Answer::Silence).await;
    let two = serve(|_| Answer::Silence).await;
    let mut running = start(DNS, &[&one, &two], V4);
    let reports = reports(&mut running, DEADLINE + SHARE).await;
    assert_eq!(reports.len(), 2);
    for report in &reports {
        assert_eq!(line(report).matches("did not answer in time").count(), 2);
    }
    assert_eq!([logged(&one), logged(&two)].concat(), [""; 0]);
}

#[tokio::test]
async fn failure_of_the_other_family_delays_nothing_and_is_no_error() {
    for (me, other) in [(V4, AAAA), (V6, A)] {
        for fault in [Answer::Silence, SERVFAIL] {
            let script = move |asked: &Asked| match asked.kind == other {
                true => fault.clone(),
                false => zone(asked),
            };
            // The second server only ever gets the question that fails.
            let (server, second) = (serve(script.clone()).await, serve(script).await);
            let mut running = start(DNS, &[&server, &second], me);
            assert_boots(&mut running, me).await;
            let asked = || server.asked().iter().filter(|it| it.kind == other).count();
            let before = asked();
            assert_quiet(&mut running).await;
            assert!(asked() > before, "it is still asked for");
            assert_eq!([logged(&server), logged(&second)].concat(), [""; 0]);
        }
    }
}

#[tokio::test]
async fn failure_of_a_family_that_may_matter_is_an_error() {
    let only_aaaa = format!("{DNS}\nresource_types = ['aaaa']");
    for (text, me, has_v4) in [
        (DNS, V4, false),
        (DNS, V6, true),
        (DNS, "app@web.internal", true),
        (&only_aaaa, V4, true),
    ] {
        let server = serve(move |asked| match asked.kind {
            AAAA => SERVFAIL,
            _ if has_v4 => zone(asked),
            _ => EMPTY,
        })
        .await;
        let reports = reports(&mut start(text, &[&server], me), SHARE / 4).await;
        let aaaa = reports.iter().find(|it| it.source.0.ends_with("/aaaa"));
        assert!(line(aaaa.unwrap()).contains("SERVFAIL"), "{text} {me}");
    }
}

#[tokio::test]
async fn slow_answer_of_the_other_family_is_awaited_when_ours_has_no_address() {
    let server = serve(|asked| if asked.kind == A { EMPTY } else { slow(asked) }).await;
    assert_boots(&mut start(DNS, &[&server], V4), V6).await;
}

#[tokio::test]
async fn last_answer_of_the_other_family_stands_when_it_fails() {
    let has_answered = AtomicBool::new(false);
    let server = serve(move |asked| match asked.kind {
        A => zone(asked),
        _ if has_answered.swap(true, Ordering::SeqCst) => SERVFAIL,
        _ => vec![Rr::address(&asked.name, "::ffff:10.0.0.2")].into(),
    })
    .await;
    let mut reports = reports(&mut start(DNS, &[&server], V4), SHARE).await;
    reports.retain(|it| it.source.0.ends_with("/aaaa"));
    assert!(reports.len() > 1);
    assert!(reports.iter().all(|it| nodes(it) == ["app@10.0.0.2"]));
}

#[tokio::test]
async fn own_address_does_not_wait_for_the_other_family() {
    let server = serve(|asked| match asked.kind {
        A => vec![Rr::address(&asked.name, "127.0.0.1")].into(),
        AAAA => Answer::Silence,
        _ => zone(asked),
    })
    .await;
    for types in ["['a', 'aaaa']", "['srv']"] {
        let text = format!("query = 'app.internal'\nresource_types = {types}");
        let table = options(&text, &[&server]).parse().unwrap();
        let names = (strategies::find("dns").unwrap().names)(&table, &support::cx().env);
        let own = names.unwrap().own_address.unwrap();
        // The lookup of the other family would end after 2.5 s.
        let found = timeout(Duration::from_secs(2), own.ask()).await;
        assert_eq!(found, Ok(Some([127, 0, 0, 1].into())), "{types}");
    }
}

#[tokio::test]
async fn server_with_a_host_name_is_dialled_although_one_family_gets_no_answer() {
    let dns = serve(|asked| match asked.kind {
        A => vec![Rr::address(&asked.name, "127.0.0.1")].into(),
        _ => Answer::Silence,
    })
    .await;
    let mut cx = support::cx();
    cx.resolver = Some(resolver(&[&dns]));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();

    for options in [
        format!("strategy = 'http'\nurl = 'http://api.internal:{port}'"),
        format!(
            "strategy = 'postgres'\nchannel_name = 'a'\nhostname = 'db.internal'\nport = {port}"
        ),
    ] {
        let _running = support::start_with(&options, Some(V4), &cx);
        assert!(timeout(SHARE, listener.accept()).await.is_ok(), "{options}");
    }
}

#[tokio::test]
async fn boot_outlasts_a_servfail_and_does_not_wait_for_the_other_family() {
    let boot = |server: &DnsServer, me| {
        support::start_announcing(&options(DNS, &[server]), me, &support::cx())
    };
    let moment = Duration::from_millis(300);
    for me in [V4, "app@one.internal"] {
        let is_up = Arc::new(AtomicBool::new(false));
        let state = Arc::clone(&is_up);
        let server = serve(
            move |asked| match (state.load(Ordering::SeqCst), asked.kind) {
                (false, _) => SERVFAIL,
                (true, A) => zone(asked),
                (true, _) => EMPTY,
            },
        )
        .await;
        let mut running = boot(&server, me);
        assert_eq!(reports(&mut running, moment).await, []);
        is_up.store(true, Ordering::SeqCst);
        assert_boots(&mut running, V4).await;
    }

    let address = Answer::Records(vec![[10, 0, 0, 1].into()]);
    for (me, own) in [(V4, EMPTY), ("app@one.internal", address)] {
        let server = serve(move |it| if it.kind == A { own.clone() } else { SERVFAIL }).await;
        let reports = reports(&mut boot(&server, me), Duration::from_secs(1)).await;
        assert_eq!(reports.len(), 2, "{me}: {reports:?}");
    }
}

#[tokio::test]
async fn first_answers_beside_a_dead_first_server_come_within_three_seconds() {
    let (down, good) = (serve(|_| Answer::Silence).await, serve(zone).await);
    let mut running = start(DNS, &[&down, &good], V4);
    let reports = reports(&mut running, Duration::from_secs(3)).await;
    assert_eq!(reports.iter().filter(|it| it.answer.is_ok()).count(), 2);
}
