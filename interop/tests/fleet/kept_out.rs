//! A broken path keeps one of three nodes out. That node runs no singleton that the other two have.

use std::time::Duration;

use anyhow::{Context as _, Result};
use trunkline_interop::reliability::{Mesh, Setup};
use trunkline_interop::wait;

use crate::singleton::starts;
use crate::trials::trial;

const HOSTS: [u8; 3] = [1, 2, 3];

const PATIENCE: Duration = Duration::from_secs(90);

/// Longer than a node waits after its last link has closed, and than the agent's longest backoff.
const LASTS: Duration = Duration::from_secs(8);

/// The singleton is on host 1.
fn setup() -> Setup {
    trial("app-path-refuses").setup
}

#[test]
fn refusing_path_leaves_one_singleton_and_one_unready_node() -> Result<()> {
    refuse_path().map(drop)
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn either_end_of_a_refusing_path_stands_by() -> Result<()> {
    until_each_end_was_kept_out(refuse_path)
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn either_end_of_a_dropping_path_stands_by() -> Result<()> {
    until_each_end_was_kept_out(|| {
        let mut mesh = Mesh::start(Setup { tick: 8, ..setup() })?;
        mesh.cut(&[(1, 2)])?;
        package_stands_by(&mut mesh)
    })
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn rust_service_at_either_end_of_a_refusing_path_stands_by() -> Result<()> {
    until_each_end_was_kept_out(|| {
        let mut mesh = Mesh::start(Setup {
            service: Some(env!("CARGO_BIN_EXE_reliability").into()),
            ..setup()
        })?;
        mesh.refuse(1, 2)?;
        let outsider = until_kept_out(&mesh);
        one_copy_stays(&mesh, outsider);
        repair(&mut mesh)?;
        Ok(outsider)
    })
}

/// A race decides which end is kept out. `play` returns that host, and runs at most five times.
fn until_each_end_was_kept_out(play: impl Fn() -> Result<u8>) -> Result<()> {
    let first = play()?;
    for _ in 1..5 {
        if play()? != first {
            break;
        }
    }
    Ok(())
}

fn refuse_path() -> Result<u8> {
    let mut mesh = Mesh::start(setup())?;
    mesh.refuse(1, 2)?;
    package_stands_by(&mut mesh)
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn copy_goes_on_if_only_the_node_that_is_kept_out_has_the_child() -> Result<()> {
    own_copy_goes_on(None, LASTS)
}

#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn copy_goes_on_if_the_larger_mesh_ignores_the_child() -> Result<()> {
    own_copy_goes_on(Some("ignore"), Duration::from_secs(30))
}

/// The time covers several tries of each node, whose pauses double.
#[test]
#[ignore = "the long tier: cargo xtask test --all repeats"]
fn copy_goes_on_if_the_child_fails_in_the_larger_mesh() -> Result<()> {
    own_copy_goes_on(Some("{error, broken}"), Duration::from_secs(60))
}

/// Each end of the path runs a singleton of its own, because either may be kept out. On the other
/// hosts the child's start returns `elsewhere`, or there is no such child.
fn own_copy_goes_on(elsewhere: Option<&str>, lasts: Duration) -> Result<()> {
    let mut mesh = Mesh::start(setup())?;
    let copy = |mesh: &Mesh, n: u8| mesh.eval(n, &format!("true = is_pid(P = whereis(own{n})), P"));
    let mut copies = Vec::new();
    for n in [1, 2] {
        let start = format!("'Elixir.Agent':start_link(fun() -> ok end, [{{name, own{n}}}])");
        add_singleton(&mesh, n, n, &start)?;
        copies.push((n, wait::until("the copy", PATIENCE, || copy(&mesh, n).ok())));
        if let Some(start) = elsewhere {
            let mut others = HOSTS.into_iter().filter(|it| *it != n);
            others.try_for_each(|other| add_singleton(&mesh, other, n, start))?;
        }
    }

    mesh.refuse(1, 2)?;
    let outsider = until_kept_out(&mesh);
    let (_, first) = copies.iter().find(|it| it.0 == outsider).unwrap();
    wait::stays("the first copy", lasts, || match copy(&mesh, outsider) {
        Ok(pid) if pid == *first => Ok(()),
        other => Err(format!("{other:?}\n{}", mesh.report())),
    });
    Ok(())
}

/// Starts a `Trunkline.Singleton` with the id `ownN` on this host. Its child evaluates `start`.
fn add_singleton(mesh: &Mesh, host: u8, n: u8, start: &str) -> Result<()> {
    let call = format!(
        "spawn(fun() ->
             Child = #{{id => own{n}, start => {{erlang, apply, [fun() -> {start} end, []]}}}},
             {{ok, _}} = 'Elixir.Supervisor':start_link([{{'Elixir.Trunkline.Singleton', Child}}], [{{strategy, one_for_one}}]),
             timer:sleep(infinity)
         end)"
    );
    mesh.eval(host, &call).map(drop)
}

/// Judges a broken path between hosts 1 and 2, and its repair. Returns the host that was kept out.
fn package_stands_by(mesh: &mut Mesh) -> Result<u8> {
    let outsider = until_kept_out(mesh);
    one_copy_stays(mesh, outsider);
    let expected = HOSTS.map(|n| if n == outsider { "503" } else { "200" });
    assert_eq!(readiness(mesh), expected, "{}", mesh.report());

    let words = match outsider {
        1 => "stops on this node",
        _ => "a singleton stands by",
    };
    wait::until(words, PATIENCE, || mesh.log_of(outsider).find(words));

    repair(mesh)?;
    wait::until("three ready nodes", PATIENCE, || {
        (readiness(mesh) == ["200"; 3]).then_some(())
    });
    Ok(outsider)
}

/// Returns the end of the path that warns.
fn until_kept_out(mesh: &Mesh) -> u8 {
    let outsider = wait::until("the warning kept_out", PATIENCE, || {
        [1, 2]
            .into_iter()
            .find(|n| mesh.log_of(*n).contains("cannot connect (kept_out)"))
    });
    println!("host {outsider} is kept out");
    outsider
}

fn one_copy_stays(mesh: &Mesh, outsider: u8) {
    let before = starts(mesh);
    wait::stays(
        "one copy, in the larger mesh",
        LASTS,
        || match Vec::from_iter(mesh.singletons())[..] {
            [n] if n != outsider && starts(mesh) == before => Ok(()),
            ref hosts => Err(format!("{hosts:?}: {:?}\n{}", mesh.events(), mesh.report())),
        },
    );
}

/// The node that returns starts no copy.
fn repair(mesh: &mut Mesh) -> Result<()> {
    let before = (starts(mesh), mesh.singletons());
    mesh.repair()?;
    mesh.until_whole(PATIENCE).context("the repair")?;
    let after = (starts(mesh), mesh.singletons());
    assert_eq!(after, before, "{:?}\n{}", mesh.events(), mesh.report());
    Ok(())
}

/// The status code of `/readyz` on each host.
fn readiness(mesh: &Mesh) -> [String; 3] {
    let args = ["-so/dev/null", "-w%{http_code}", "127.0.0.1:4370/readyz"];
    HOSTS.map(|n| mesh.host(n).run("curl", &args).unwrap())
}
