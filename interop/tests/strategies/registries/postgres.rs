use std::path::Path;
use std::process::Command;

use anyhow::Result;
use trunkline_interop::postgres::{AS_ITS_USER, create, program};
use trunkline_interop::process::run;
use trunkline_interop::wait;

use crate::registries::member::Member;
use crate::registries::server::{Server, free_ports};
use crate::registries::{PATIENCE, scenario};

/// A server on loopback. `prepare` may change its folder `data` before each start.
pub(super) fn server(port: u16, prepare: impl Fn(&Path) + 'static) -> Result<Server> {
    let postgres = program("postgres")?;
    Ok(Server::new(port, move |dir| {
        create(dir).expect("a new database");
        prepare(&dir.join("data"));
        let mut server = Command::new("setpriv");
        server.args(AS_ITS_USER).arg(&postgres).current_dir(dir);
        server
            .args(["-D", "data", "-h", "127.0.0.1", "-k", "", "-p"])
            .arg(port.to_string());
        server
    }))
}

#[test]
fn nodes_find_each_other_through_postgres() -> Result<()> {
    let [port] = free_ports();
    let mut server = server(port, |_| ())?;
    let options = |ttl| {
        format!(
            "strategy = 'postgres'\nhostname = '127.0.0.1'\nport = {port}\nchannel_name = 'my_app'\nheartbeat_interval = '500ms'\nttl = '{ttl}'\n"
        )
    };
    let (first, third) = scenario(&mut server, &options("10m"), &options("10m"));

    // A node with libcluster_postgres announces its name like this.
    let libcluster = |name: &str| {
        let mut psql = Command::new("psql");
        psql.args(["-h", "127.0.0.1", "-U", "postgres", "-p", &port.to_string()]);
        run(psql.args(["-c", &format!("NOTIFY my_app, '{name}'")]))
    };
    let fourth = Member::start("app@10.0.0.4", &options("5s"));
    let [a, c, d, e] = [1, 3, 4, 5].map(|n| format!("app@10.0.0.{n}"));
    fourth.until_lists(&[&a, &c, &d]);
    libcluster(&e)?;
    fourth.until_lists(&[&a, &c, &d, &e]);

    // Here the listener decides how long a silent node stays listed.
    third.kill();
    fourth.until_lists(&[&a, &d]);
    first.until_lists(&[&a, &c, &d, &e]);

    // What such a node receives.
    let mut psql = Command::new("psql");
    psql.args(["-h", "127.0.0.1", "-U", "postgres", "-p", &port.to_string()]);
    psql.args(["-c", "LISTEN my_app", "-c", "SELECT pg_sleep(2)"]);

    let told = format!("\"my_app\" with payload \"{a}\"");
    wait::until(&told, PATIENCE, || run(&mut psql).ok()?.find(&told));

    // libcluster_postgres 0.2 quotes the channel. The second user has no connection for the probe.
    let sql = |sql: &str| {
        let url = format!("postgres://postgres@127.0.0.1:{port}");
        run(Command::new("psql").args([&url, "-c", sql]))
    };
    sql("CREATE USER single CONNECTION LIMIT 1")?;
    for (channel, user) in [
        ("MyApp", "postgres"),
        ("my-app", "postgres"),
        ("default", "single"),
    ] {
        // Nothing listens at the first address.
        let [closed] = free_ports();
        let url = format!("ecto://{user}@127.0.0.1:{closed},127.0.0.1:{port}/postgres?pool_size=2");
        let options = format!("strategy = 'postgres'\nurl = '{url}'\nchannel_name = '{channel}'");
        let member = Member::start(&a, &options);
        member.until_lists(&[&a]);
        sql(&format!("NOTIFY \"{channel}\", '{e}'"))?;
        member.until_lists(&[&a, &e]);
    }
    Ok(())
}
