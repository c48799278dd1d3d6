//! Builds the releases with rebar3, and boots one for a cell of the table.

use std::fmt;
use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;
use std::process::Command;

use anyhow::Result;
use serde_json::Value;
use trunkline_interop::netns::{Host, Lab};
use trunkline_interop::process::{Process, installed, run};
use trunkline_interop::turn::Turn;
use trunkline_interop::{wait, workspace};

use super::{EARLIER, FOREIGN, GIVEN, Home, INVENTED, Outcome, Row};
use crate::release_hello::{PATIENCE, block};

const NODE: &str = "my_app@127.0.0.1";

/// The application prints its node's cookie after these words.
const PRINTED: &str = "the node's own cookie: ";

/// `exec` logs these words when CMD runs.
const STARTED: &str = " · pid ";

/// A project with two releases. The short script fills in no template.
const PROJECT: [(&str, &str); 5] = [
    (
        "rebar.config",
        r#"{relx, [
             {release, {my_app, "1"}, [my_app], [{vm_args_src, "vm.args.src"}]},
             {release, {short, "1"}, [my_app], [{vm_args, "vm.args"}, {extended_start_script, false}]},
             {mode, prod}, {debug_info, keep}]}."#,
    ),
    ("vm.args.src", "-name ${RELEASE_NODE}"),
    ("vm.args", "-name my_app@127.0.0.1"),
    (
        "src/my_app.app.src",
        r#"{application, my_app,
             [{description, ""}, {vsn, "1"}, {applications, [kernel, stdlib]}, {mod, {my_app, []}}]}."#,
    ),
    (
        "src/my_app.erl",
        r#"-module(my_app).
           -export([start/2]).
           start(_, _) ->
               io:format("the node's own cookie: ~s~n", [erlang:get_cookie()]),
               {ok, spawn_link(timer, sleep, [infinity])}."#,
    ),
];

pub(super) struct Site {
    host: Host,
    /// Runs the application with which a home is shared, so that `host` has only one agent.
    other_host: Host,
    // Declared last, so that the network is dropped after everything on it.
    lab: Lab,
}

/// How a boot has ended.
pub(super) struct Seen {
    /// Whether the agent has attached. `None` if `exec` has ended.
    attached: Option<bool>,
    /// The output of `exec` and CMD.
    log: String,
}

impl Site {
    pub(super) fn new() -> Result<Self> {
        installed("rebar3", "rebar3")?;
        let lab = Lab::new()?;
        let (host, other_host) = (lab.host(1)?, lab.host(2)?);
        for (path, text) in PROJECT {
            write(&host.dir().join(path), text, 0o644)?;
        }
        host.run("rebar3", &["release", "--all"])?;
        symlink(workspace::trunkline(), lab.dir().join("trunkline"))?;
        Ok(Self {
            host,
            other_host,
            lab,
        })
    }

    /// Runs the row's CMD under `exec`, in a new folder with a new home.
    pub(super) fn boot(&self, row: &Row, home: Home) -> Result<Seen> {
        // The lab deletes the folder, unless the test fails.
        let folder = tempfile::tempdir_in(self.lab.dir())?.keep();
        self.install(row, &folder)?;
        let _other_application = self.prepare(home, &folder)?;

        let _turn = Turn::of_erl()?;
        // Root ignores a folder's mode. The command has its own mount namespace.
        let mount = if home == Home::ReadOnly {
            "mount --bind -o ro home home"
        } else {
            ":"
        };
        let script = format!("{mount}; exec trunkline exec -- \"$@\"");
        let mut command = self.shell(&self.host, &folder, GIVEN, &script);
        command.args(row.cmd.split(' '));
        let mut exec = Process::start(command, folder.join("node.log"))?;
        let attached = wait::until(folder.display(), PATIENCE, || {
            if exec.ended().is_some() {
                return Some(None);
            }
            exec.output().find(PRINTED)?;
            self.is_attached(&folder).map(Some)
        });
        let home = folder.join("home").display().to_string();
        let log = exec.output().replace(&home, "HOME");
        self.host.kill_all();
        self.other_host.kill_all();
        Ok(Seen { attached, log })
    }

    fn install(&self, row: &Row, folder: &Path) -> Result<()> {
        let built = self.host.dir().join("_build/default/rel");
        for (release, name) in [("my_app", "app"), ("short", "short")] {
            if name == "app" || row.cmd.starts_with(name) {
                let paths = [built.join(release), folder.join(name)];
                run(Command::new("cp").arg("-al").args(paths))?;
            }
        }

        let topology = format!("[topologies.alone]\nstrategy = 'epmd'\nhosts = ['{NODE}']");
        for (path, text) in [
            ("trunkline.toml", topology),
            ("secret", GIVEN.to_owned()),
            ("named.args", format!("-name {NODE}")),
            ("cookie.args", format!("-setcookie {GIVEN}")),
        ] {
            write(&folder.join(path), &text, 0o600)?;
        }

        let guide = block("docs/guides/relx.md", "> config/start.sh");
        let guide = guide.lines().skip(1).take_while(|line| *line != "END");
        let guide = Vec::from_iter(guide).join("\n");
        // The guide's script is `bin/start` here, so it can't derive the release's script from its name.
        let guide = guide
            .replace("{{release_name}}", "my_app")
            .replace("$script-{{release_version}}", "${script%/*}/my_app-1");
        for (path, text) in row.files {
            let text = text
                .replace("START", "exec app/bin/my_app foreground")
                .replace("GUIDE", &guide)
                .replace("GIVEN", GIVEN);
            // In `vm.args` the first line is a comment.
            write(&folder.join(path), &format!("#!/bin/sh\n{text}"), 0o755)?;
        }
        Ok(())
    }

    /// Makes the home, and returns the application that shares it.
    fn prepare(&self, home: Home, folder: &Path) -> Result<Option<Process>> {
        fs::create_dir(folder.join("home"))?;
        let exec = |cookie, cmd| {
            let script = format!("exec trunkline exec --for erl -- {cmd}");
            let mut command = self.shell(&self.other_host, folder, cookie, &script);
            command.env("RELEASE_NODE", "other@127.0.0.1");
            command
        };
        match home {
            Home::Empty | Home::ReadOnly => {}
            Home::OfExec => {
                run(&mut exec(EARLIER, "true"))?;
            }
            Home::OfOtp => write(&folder.join("home/.erlang.cookie"), INVENTED, 0o400)?,
            Home::Shared => {
                let other = Process::start(exec(FOREIGN, "sleep 600"), folder.join("other.log"))?;
                wait::until("the other application", PATIENCE, || {
                    other.output().find(STARTED)
                });
                return Ok(Some(other));
            }
        }
        Ok(None)
    }

    /// `None` until the agent has attached, or the node has refused its cookie.
    fn is_attached(&self, folder: &Path) -> Option<bool> {
        let script = "trunkline status --json || true";
        let status = run(&mut self.shell(&self.host, folder, GIVEN, script)).ok()?;
        let node = &serde_json::from_str::<Value>(&status).ok()?["node"];
        let attached = node["attached"].as_bool()?;
        (attached || node["reason"]["code"] == "cookie_mismatch").then_some(attached)
    }

    fn shell(&self, host: &Host, folder: &Path, cookie: &str, script: &str) -> Command {
        let mut path = self.lab.dir().as_os_str().to_owned();
        path.push(":");
        path.push(std::env::var_os("PATH").unwrap_or_default());
        let mut command = host.command("sh");
        command
            .args(["-ec", script, "sh"])
            .current_dir(folder)
            .env("PATH", path)
            .env("HOME", folder.join("home"))
            .env("RELEASE_NODE", NODE)
            .env("RELEASE_COOKIE", cookie)
            // These save CPU time.
            .env("CODE_LOADING_MODE", "interactive")
            .env("ERL_CRASH_DUMP_SECONDS", "0");
        command
    }
}

impl Seen {
    pub(super) fn is(&self, expected: Outcome) -> bool {
        let ended_with = |text| self.attached.is_none() && self.log.contains(text);
        match expected {
            Outcome::Attached(cookie) => self.node() == Some((cookie, true)),
            Outcome::Detached(cookie) => self.node() == Some((cookie, false)),
            Outcome::Refused(text) => ended_with(text) && !self.log.contains(STARTED),
            Outcome::Ends(text) => ended_with(text) && self.log.contains(STARTED),
        }
    }

    /// The node's cookie, and whether the agent has attached.
    fn node(&self) -> Option<(&str, bool)> {
        let (_, rest) = self.log.split_once(PRINTED)?;
        rest.lines().next().zip(self.attached)
    }
}

impl fmt::Display for Seen {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.node() {
            Some((cookie, true)) => write!(f, "saw Attached({cookie:?})"),
            Some((cookie, false)) => write!(f, "saw Detached({cookie:?})"),
            None => write!(f, "exec ended:\n{}", self.log),
        }
    }
}

/// Replaces the file, and doesn't change it in place, because it may be a hard link into the build.
fn write(path: &Path, text: &str, mode: u32) -> Result<()> {
    if let Some(folder) = path.parent() {
        fs::create_dir_all(folder)?;
    }
    fs::remove_file(path).ok();
    fs::write(path, format!("{text}\n"))?;
    Ok(fs::set_permissions(path, Permissions::from_mode(mode))?)
}
