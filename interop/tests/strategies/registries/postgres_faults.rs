//! An agent whose connection to Postgres goes silent, and one behind PgBouncer.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use anyhow::Result;
use rustix::process::Signal;
use trunkline_interop::agent::{Agent, Place};
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::postgres::{AS_ITS_USER, create, program};
use trunkline_interop::process::Process;
use trunkline_interop::wait;

use crate::registries::PATIENCE;

const POOLER: &str = "[databases]
postgres = host=127.0.0.1 user=postgres pool_mode=transaction
whole = host=127.0.0.1 user=postgres dbname=postgres pool_mode=session
[pgbouncer]
listen_addr = 127.0.0.1
unix_socket_dir =
auth_type = any
";

const DIRECT: &str = "postgres://postgres@127.0.0.1/postgres";
const POOLED: &str = "postgres://postgres@127.0.0.1:6432/postgres";
const IN_SESSIONS: &str = "postgres://postgres@127.0.0.1:6432/whole";

/// Starts Postgres and PgBouncer.
fn servers(lab: &Lab, host: &Host) -> Result<[Process; 2]> {
    fs::set_permissions(lab.dir(), fs::Permissions::from_mode(0o755))?;
    create(host.dir())?;
    fs::write(host.dir().join("pooler.ini"), POOLER)?;
    let mut postgres = host.command("setpriv");
    postgres.args(AS_ITS_USER).arg(program("postgres")?);
    postgres.args(["-D", "data", "-h", "127.0.0.1", "-k", ""]);
    let mut pooler = host.command("setpriv");
    pooler
        .args(AS_ITS_USER)
        .args(["/usr/sbin/pgbouncer", "pooler.ini"]);
    let started = [
        host.start(postgres, "postgres.log")?,
        host.start(pooler, "pooler.log")?,
    ];
    for url in [DIRECT, POOLED] {
        wait::until(url, PATIENCE, || {
            host.run("psql", &[url, "-c", "SELECT 1"]).ok()
        });
    }
    Ok(started)
}

fn configure(host: &Host, url: &str) -> Result<()> {
    let text = format!(
        "[node]\nmode = 'member'\n[topologies.web]\nstrategy = 'postgres'\nchannel_name = 'my_app'\nurl = '{url}'\nheartbeat_interval = '1s'\nttl = '4s'\n"
    );
    Ok(fs::write(host.dir().join("trunkline.toml"), text)?)
}

fn stop(mut agent: Agent) {
    agent.process().signal(Signal::TERM);
    agent.process().wait(PATIENCE);
}

#[test]
fn agent_names_the_pooler_and_replaces_a_silent_connection() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let _servers = servers(&lab, &host)?;
    let place = Place::new(&host, "app@10.20.0.1", "a-cookie-for-the-test-of-postgres");
    let sql = |sql: &str| host.run("psql", &[DIRECT, "-Atc", sql]);
    let says = |verb: &str, what: &str| {
        let mut last = String::new();
        let found = wait::within(PATIENCE, || {
            last = place.say(&[verb]).ok()?.out;
            last.find(what)
        });
        assert!(found.is_some(), "no {what} in {last}");
    };

    configure(&host, POOLED)?;
    says("doctor", "PgBouncer");
    let agent = place.run("pooled.log")?;
    let what = "does not show it";
    wait::until(what, PATIENCE, || agent.output().find(what));
    says("status", "PgBouncer");
    says("doctor", what);
    let log = agent.output();
    assert!(
        log.contains("PgBouncer") && !log.contains("look right again"),
        "{log}"
    );
    stop(agent);

    for (url, port) in [(DIRECT, 5432), (IN_SESSIONS, 6432)] {
        configure(&host, url)?;
        let agent = place.run(&format!("{port}.log"))?;
        let hears = |node: &str| {
            let found = wait::within(PATIENCE, || {
                sql(&format!("NOTIFY my_app, '{node}'")).ok()?;
                agent.output().find(node)
            });
            assert!(found.is_some(), "no {node} in {}", agent.output());
        };
        hears("before@10.20.0.1");
        if url == DIRECT {
            let ours = "SELECT client_port FROM pg_stat_activity WHERE application_name = 'trunkline' AND query LIKE '%app@%' ORDER BY backend_start DESC LIMIT 1";
            let ours = sql(ours)?;
            let rules = ["sport", "dport"].map(|end| format!("tcp {end} {} drop", ours.trim()));
            host.firewall(&[&rules[0], &rules[1]])?;
            hears("after@10.20.0.1");
        }
        says("status", "web");
        assert!(!agent.output().contains("PgBouncer"), "{}", agent.output());
        stop(agent);
    }
    Ok(())
}
