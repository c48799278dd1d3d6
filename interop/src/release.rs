//! The test application as a real `mix release`, and each host's copy of it.

use std::fs;
use std::io::{Read, Write};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, bail};

use crate::netns::Host;
use crate::process::{read_lossy, run};
use crate::{otp, wait, workspace};

/// A host's copy of the release: its own `env.sh`, `tmp` and cookie; code shared with all others.
#[derive(Debug, Clone)]
pub struct Release {
    host: Host,
    root: PathBuf,
}

/// A `nodeup` or `nodedown`, as the application's recorder logged it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    /// What happened.
    pub event: Event,
    /// The other node.
    pub node: String,
    /// Whether it was a hidden one.
    pub hidden: bool,
    /// The reason of a [`Event::Down`].
    pub reason: String,
    /// Since the Unix epoch.
    pub at: Duration,
}

/// What a recorder sees.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Event {
    /// It connected (or had done so before the recorder started).
    Up,
    /// The connection ended.
    Down,
}

impl Release {
    /// Puts a copy on `host`, whose `env.sh` is this text.
    pub fn install(host: &Host, env_sh: &str) -> Result<Self> {
        let release = Self::install_other(host, &build()?)?;
        release.set_env_sh(env_sh)?;
        Ok(release)
    }

    /// Puts a copy of the release in `built` on `host`. For [`Release::eval`] it needs the same
    /// console.
    pub fn install_other(host: &Host, built: &Path) -> Result<Self> {
        let root = host.dir().join("app");
        copy(built, &root)?;
        let host = host.clone();
        Ok(Self { host, root })
    }

    /// Replaces `env.sh`.
    pub fn set_env_sh(&self, text: &str) -> Result<()> {
        Ok(fs::write(self.root.join("releases/0.1.0/env.sh"), text)?)
    }

    /// The script that starts and asks the release.
    pub fn script(&self) -> PathBuf {
        self.root.join("bin/fleet_app")
    }

    /// A command on this host that sees the release, its Erlang and the `trunkline` binary; nothing
    /// else is in its environment.
    pub fn command(&self, program: impl AsRef<std::ffi::OsStr>) -> Result<Command> {
        let binary = workspace::trunkline();
        let folder = binary.parent().context("a program is in a folder")?;
        let otp = otp::Release::default().programs();
        let path = format!(
            "{}:{}:/usr/sbin:/usr/bin:/sbin:/bin",
            folder.display(),
            otp.display()
        );
        let mut command = self.host.command(program);
        command.env("PATH", path);
        Ok(command)
    }

    /// Runs `bin/fleet_app VERB…` with an empty environment.
    pub fn verb(&self, args: &[&str]) -> Result<String> {
        run(self.command(self.script())?.args(args))
    }

    /// Evaluates an Elixir expression in the running application without using the distribution,
    /// and returns the inspected value.
    pub fn eval(&self, expression: &str) -> Result<String> {
        let (value, n) = (self.ask(expression), self.host.n());
        wait::saw(format_args!("{expression} on host {n}: {value:?}"));
        value
    }

    fn ask(&self, expression: &str) -> Result<String> {
        let socket = self.host.dir().join("console");
        let mut stream = UnixStream::connect(&socket)
            .with_context(|| format!("the application's console at {}", socket.display()))?;
        stream.set_read_timeout(Some(Duration::from_secs(60)))?;
        let length = u32::try_from(expression.len())?;
        stream.write_all(&length.to_be_bytes())?;
        stream.write_all(expression.as_bytes())?;
        let mut length = [0; 4];
        stream.read_exact(&mut length)?;
        let mut answer = vec![0; usize::try_from(u32::from_be_bytes(length))?];
        stream.read_exact(&mut answer)?;
        let answer = String::from_utf8(answer)?;
        match answer.split_at_checked(1) {
            Some(("+", value)) => Ok(value.to_owned()),
            Some((_, error)) => bail!("{expression}: {error}"),
            None => bail!("{expression}: an empty answer"),
        }
    }

    /// All that the recorder wrote, oldest first, over all restarts of the application.
    ///
    /// # Panics
    /// On a line that the recorder does not write.
    pub fn records(&self) -> Vec<Record> {
        let text = read_lossy(&self.host.dir().join("recorder.log"));
        // A line without a newline is still being written.
        let whole = text.rfind('\n').map_or("", |end| &text[..end]);
        whole
            .lines()
            .map(|line| Record::parse(line).unwrap_or_else(|| panic!("a record: {line}")))
            .collect()
    }

    /// The host it is on.
    pub fn host(&self) -> &Host {
        &self.host
    }

    /// Where the release's copy is.
    pub fn root(&self) -> &Path {
        &self.root
    }
}

impl Record {
    fn parse(line: &str) -> Option<Self> {
        let mut words = line.split(' ');
        Some(Self {
            event: match words.next()? {
                "here" | "up" => Event::Up,
                "down" => Event::Down,
                _ => return None,
            },
            node: words.next()?.to_owned(),
            hidden: words.next()? == "hidden",
            reason: words.next()?.to_owned(),
            at: Duration::from_micros(words.next()?.parse().ok()?),
        })
    }
}

/// Copies the scripts and settings of the release in `built` to `root`, and links to its code.
pub fn copy(built: &Path, root: &Path) -> Result<()> {
    fs::create_dir_all(root)?;
    for folder in ["bin", "releases"] {
        run(Command::new("cp")
            .arg("-r")
            .arg(built.join(folder))
            .arg(root))?;
    }
    for entry in fs::read_dir(built)? {
        let entry = entry?;
        let link = root.join(entry.file_name());
        if !link.exists() {
            std::os::unix::fs::symlink(entry.path(), link)?;
        }
    }
    Ok(())
}

/// Builds the release once for each Erlang, and again when its source changes.
fn build() -> Result<PathBuf> {
    let source = workspace::root().join("interop/fixtures/fleet_app");
    let folder = otp::Release::default().folder().join("built/fleet_app");
    let release = folder.join("release");
    workspace::once(&folder.join("source"), &text_of(&source)?, || {
        let mut mix = Command::new("mix");
        mix.args(["release", "--overwrite", "--path"])
            .arg(&release)
            .current_dir(&source)
            .env("MIX_ENV", "prod")
            .env("MIX_BUILD_PATH", folder.join("prod"))
            .env("LANG", "C.UTF-8");
        run(&mut mix)?;
        Ok(())
    })?;
    Ok(release)
}

/// The contents of all source files, as the stamp of a build.
pub fn text_of(folder: &Path) -> Result<String> {
    let mut entries: Vec<_> = fs::read_dir(folder)?.collect::<Result<_, _>>()?;
    entries.sort_by_key(fs::DirEntry::file_name);
    let mut text = String::new();
    for entry in entries {
        let path = entry.path();
        if path.is_dir() {
            text.push_str(&text_of(&path)?);
        } else {
            text.push_str(&fs::read_to_string(path)?);
        }
    }
    Ok(text)
}
