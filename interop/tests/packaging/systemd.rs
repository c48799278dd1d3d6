//! The units under a real systemd: readiness, the watchdog, the journal, a late address, and
//! several releases on a host.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use trunkline_interop::systemd::Systemd;
use trunkline_interop::{wait, workspace};

const PATIENCE: Duration = Duration::from_secs(60);

/// A release that is ready, and alive until it hangs.
const APP: &str = r"
[Service]
Type=notify
WatchdogSec=5s
Environment=RELEASE_COOKIE=systemd-0123456789-abcdefghij
RuntimeDirectory=trunkline
ExecStart=trunkline exec --name app@127.0.0.1 -- /bin/sh -c ' \
    systemd-notify --ready --status=up; \
    while ! test -e /tmp/hangs; do systemd-notify WATCHDOG=1; sleep 0.2; done; \
    sleep 600'
";

#[test]
fn systemd_follows_the_release_under_exec() -> Result<()> {
    let systemd = Systemd::boot()?;
    systemd.write("/etc/systemd/system/app.service", APP)?;
    let started = systemd.sh("systemctl start app")?;
    ensure!(started.code == 0, "{started:?}");
    let property = |name: &str| systemd.property("app", name);
    assert_eq!(property("StatusText").as_deref(), Some("up"));
    // It is set when the unit is ready, and then by each WATCHDOG=1 that systemd takes.
    let ready = property("WatchdogTimestampMonotonic");
    wait::until("a sign of life", PATIENCE, || {
        (property("WatchdogTimestampMonotonic") != ready).then_some(())
    });
    systemd.sh("touch /tmp/hangs")?;
    wait::until("the watchdog", PATIENCE, || {
        (property("Result")? == "watchdog").then_some(())
    });
    install_releases(&systemd)?;
    units_outlast_a_late_address(&systemd)?;
    each_release_finds_its_own_agent(&systemd)
}

/// The releases and their units: the guide's, the packaged one, and two with the shared folders of
/// the guide's first edition.
const RELEASES: [(&str, &str); 4] = [
    ("my_app", "my_app"),
    ("shop", "trunkline@shop"),
    ("blog", "blog"),
    ("wiki", "wiki"),
];

/// Makes the user and the release `$name`, whose script only waits, and lists its node.
const INSTALL: &str = r#"
set -e
systemd-sysusers --inline "u $name"
mkdir -p /opt/$name/bin /opt/$name/releases/1
cd /opt/$name
echo '13.1 1' >releases/start_erl.data
touch releases/1/$name.rel releases/1/env.sh bin/trunkline
mount --bind /usr/bin/trunkline bin/trunkline
printf '#!/bin/sh\nexec sleep 600\n' >bin/$name
chmod +x bin/$name
printf '[topologies.%s]\nstrategy = "epmd"\nhosts = ["%s@10.0.0.5"]\n' $name $name >>/etc/trunkline/trunkline.toml
"#;

fn install_releases(systemd: &Systemd) -> Result<()> {
    for (name, _) in RELEASES {
        succeeds(systemd, &format!("name={name}{INSTALL}"))?;
    }
    let secrets = "RELEASE_COOKIE=systemd-0123456789-abcdefghij";
    systemd.write("/etc/trunkline/secrets", secrets)?;
    let read = |path: &str| std::fs::read_to_string(workspace::root().join(path));
    let write = |unit: &str, text: &str| {
        systemd.write(&format!("/etc/systemd/system/{unit}.service"), text)
    };
    write("trunkline@", &read("packaging/systemd/trunkline@.service")?)?;
    let guide = read("docs/guides/systemd.md")?;
    let mut blocks = guide.split("```");
    let unit = blocks.find_map(|block| block.strip_prefix("ini my_app.service\n"));
    let unit = unit.context("the guide's unit")?;
    let unit = unit.replace("ExecStart=", "ExecStart=trunkline exec -- ");
    write("my_app", &unit)?;
    let own = "RuntimeDirectory=my_app\nStateDirectory=trunkline@my_app\n";
    ensure!(unit.contains(own), "{unit}");
    let shared = "RuntimeDirectory=my_app trunkline\nStateDirectory=trunkline\n";
    for name in ["blog", "wiki"] {
        write(name, &unit.replace(own, shared).replace("my_app", name))?;
    }
    succeeds(systemd, "systemctl daemon-reload")
}

fn units_outlast_a_late_address(systemd: &Systemd) -> Result<()> {
    succeeds(systemd, "systemctl start my_app trunkline@shop")?;
    for (_, unit) in &RELEASES[..2] {
        // By default systemd gives up after five starts.
        wait::until(format!("seven starts of {unit}"), PATIENCE, || {
            let restarts: u32 = systemd.property(unit, "NRestarts")?.parse().ok()?;
            (restarts >= 6).then_some(())
        });
        let text = "no listed address is this host.s";
        succeeds(systemd, &format!("journalctl -u {unit} | grep '{text}'"))?;
    }
    systemd.add_address("10.0.0.5")?;
    for (name, _) in &RELEASES[..2] {
        wait::until(format!("{name} starts"), PATIENCE, || {
            finds_own_agent(systemd, name).ok()
        });
    }
    Ok(())
}

fn each_release_finds_its_own_agent(systemd: &Systemd) -> Result<()> {
    for (name, unit) in &RELEASES[2..] {
        succeeds(systemd, &format!("systemctl start {unit}"))?;
        wait::until(format!("{name} starts"), PATIENCE, || {
            finds_own_agent(systemd, name).ok()
        });
    }
    for name in ["my_app", "shop"] {
        let file = format!("/var/lib/trunkline@{name}/events-{name}@10.0.0.5.jsonl");
        succeeds(systemd, &format!("[ $(stat -c %U {file}) = {name} ]"))?;
    }
    for stopped in (1..RELEASES.len()).rev() {
        let (name, unit) = RELEASES[stopped];
        succeeds(systemd, &format!("systemctl stop {unit}"))?;
        let said = systemd.sh(&format!("/opt/{name}/bin/trunkline status"))?;
        let refuses = said.err.contains("only agents of other releases");
        ensure!(refuses && said.out.is_empty(), "{name}: {said:?}");
        for (other, _) in &RELEASES[..stopped] {
            finds_own_agent(systemd, other)?;
        }
    }
    // The next version of a release may be in another folder while the last one runs.
    let next = "cp -r /opt/my_app /opt/next && /opt/next/bin/trunkline status --json";
    let said = systemd.sh(next)?;
    ensure!(said.out.contains("my_app@10.0.0.5"), "{said:?}");

    // It may as well be staging beside production, so a change names the folder.
    for (command, warns) in [
        ("next/bin/trunkline join", true),
        ("next/bin/trunkline join my_app@10.0.0.5", false),
        ("my_app/bin/trunkline join", false),
    ] {
        let said = systemd.sh(&format!("/opt/{command}"))?;
        let warning = "another folder than this command · /opt/my_app";
        ensure!(said.err.contains(warning) == warns, "{command}: {said:?}");
    }
    Ok(())
}

/// Asks as root, and as the release's user.
fn finds_own_agent(systemd: &Systemd, name: &str) -> Result<()> {
    for user in ["root", name] {
        let status = format!("chroot --userspec={user} / /opt/{name}/bin/trunkline status --json");
        let said = systemd.sh(&status)?;
        let own = format!(r#""node":{{"name":"{name}@10.0.0.5""#);
        ensure!(said.out.contains(&own), "{name} as {user}: {said:?}");
    }
    Ok(())
}

fn succeeds(systemd: &Systemd, script: &str) -> Result<()> {
    let said = systemd.sh(script)?;
    ensure!(said.code == 0, "{script}: {said:?}");
    Ok(())
}

#[test]
fn packaged_unit_starts_when_its_configuration_is_right() -> Result<()> {
    let systemd = Systemd::boot()?;
    let unit = workspace::root().join("packaging/systemd/trunkline.service");
    let unit = std::fs::read_to_string(unit)?;
    systemd.write("/etc/systemd/system/trunkline.service", &unit)?;
    let secrets = "RELEASE_NODE=app@127.0.0.1\nRELEASE_COOKIE=systemd-0123456789-abcdefghij";
    systemd.write("/etc/trunkline/secrets", secrets)?;
    let start = |text: &str| {
        systemd.write("/etc/trunkline/trunkline.toml", text)?;
        systemd.sh("systemctl start trunkline")
    };
    let refused = start("no_such_key = 1")?;
    assert_eq!(refused.code, 1, "{refused:?}");
    systemd.sh("systemctl stop trunkline")?;
    // journald stores a line some time after the unit has written it.
    let until_logged = |flags: &str, text: &str| {
        let command = format!("journalctl --quiet --unit trunkline --output cat {flags}");
        let log = || systemd.sh(&command);
        let found = wait::within(PATIENCE, || log().ok().filter(|log| log.out.contains(text)));
        found.with_context(|| format!("no {text:?} in {:?}", log()))
    };
    until_logged("--priority err", "no_such_key")?;

    let started = start("[topologies.list]\nstrategy = 'epmd'\nhosts = ['app@127.0.0.1']")?;
    assert_eq!(started.code, 0, "{started:?}");
    let order = |order: &str| {
        let said = systemd.sh(&format!("systemctl {order} trunkline"))?;
        assert_eq!(said.code, 0, "{order}: {said:?}");
        anyhow::Ok(())
    };
    order("reload")?;
    // The reload only sends SIGHUP, and a stop can overtake it.
    until_logged("", "configuration reloaded")?;
    order("stop")?;
    let log = until_logged("", "configuration reloaded")?;
    ensure!(!log.out.contains(" WARN "), "{log:?}");

    // Without its folder the unit's socket is in a private /tmp.
    let without = unit.replace("RuntimeDirectory=trunkline\n", "");
    for (text, is_found) in [(without, false), (unit, true)] {
        systemd.write("/etc/systemd/system/trunkline.service", &text)?;
        succeeds(
            &systemd,
            "systemctl daemon-reload && systemctl restart trunkline",
        )?;
        for verb in ["status", "events"] {
            let said = systemd.sh(&format!("trunkline {verb}"))?;
            let has_advice = said.err.contains("RuntimeDirectory=");
            assert_eq!(has_advice, !is_found, "{verb}: {said:?}");
        }
    }
    Ok(())
}

#[test]
fn port_mapper_is_started_by_the_commands_of_its_page() -> Result<()> {
    let systemd = Systemd::boot()?;
    let read = |path: &str| std::fs::read_to_string(workspace::root().join(path));
    for unit in ["trunkline-epmd.socket", "trunkline-epmd.service"] {
        let text = read(&format!("packaging/systemd/{unit}"))?;
        systemd.write(&format!("/etc/systemd/system/{unit}"), &text)?;
    }
    let page = read("docs/commands/epmd.md")?;
    let mut blocks = page
        .split("```")
        .filter_map(|block| block.strip_prefix("sh\n"));
    let commands = blocks.find(|block| block.contains("systemctl")).unwrap();
    let names = "trunkline epmd names --timeout 60s";
    for command in commands
        .lines()
        .chain([names, "systemctl restart trunkline-epmd", names])
    {
        let said = systemd.sh(command)?;
        assert_eq!(said.code, 0, "{command}: {said:?}");
    }
    assert_eq!(
        systemd.property("trunkline-epmd", "SubState").as_deref(),
        Some("running")
    );
    Ok(())
}
