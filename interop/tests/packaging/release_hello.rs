//! The project in `interop/fixtures/hello`, changed as the documents say, and its release on a
//! host.

use std::fs;
use std::io::read_to_string;
use std::net::TcpStream;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use trunkline_interop::netns::Host;
use trunkline_interop::otp::Release;
use trunkline_interop::process::{Process, run};
use trunkline_interop::turn::Turn;
use trunkline_interop::{hex, wait, workspace};

pub(crate) const PATIENCE: Duration = Duration::from_secs(180);

pub(crate) const COOKIE: (&str, &str) = ("RELEASE_COOKIE", "tr7nkl1neTestCookie9");

pub(crate) const README: &str = "elixir/README.md";

pub(crate) const BUILDING: &str = "docs/building.md";

pub(crate) const INSTALL: &str = "docs/install.md";

pub(crate) const GUIDE: &str = "docs/guides/moving.md";

const DNS_CLUSTER: &str =
    "{DNSCluster, query: Application.get_env(:hello, :dns_cluster_query) || :ignore}";

/// A copy of the project, beside a clone of Trunkline.
pub(crate) struct Project {
    pub(crate) root: PathBuf,
    otp: Release,
}

impl Project {
    /// As it is before the move: with `dns_cluster`, and an `env.sh` that names the node.
    pub(crate) fn new(folder: &Path) -> Self {
        Self::of_release(Release::default(), folder)
    }

    pub(crate) fn of_release(otp: Release, folder: &Path) -> Self {
        let (root, clone) = (folder.join("hello"), folder.join("trunkline"));
        fs::create_dir_all(clone.join("dist")).unwrap();
        let source = workspace::root();
        for (from, to) in [
            (source.join("interop/fixtures/hello"), root.clone()),
            (source.join("elixir"), clone.join("elixir")),
            (hex::release_files().unwrap(), clone.join("dist/release")),
        ] {
            run(Command::new("cp").arg("-rL").args([from, to])).unwrap();
        }
        fs::write(clone.join("dist/release/trunkline-amd64.deb"), "").unwrap();
        Self { root, otp }
    }

    /// Removes the child `DNSCluster` and the lines that name the node.
    pub(crate) fn remove_dns_cluster(&self) {
        self.replace("lib/hello/application.ex", &format!("{DNS_CLUSTER},"), "");
        fs::remove_file(self.root.join("lib/dns_cluster.ex")).unwrap();
        self.write("rel/env.sh.eex", "#!/bin/sh\n");
    }

    /// Follows the guide: the child takes the place of `DNSCluster`, and there is no release step.
    pub(crate) fn move_to_child(&self) {
        self.add_dependency();
        self.rename_child();
    }

    pub(crate) fn rename_child(&self) {
        fs::remove_file(self.root.join("lib/dns_cluster.ex")).unwrap();
        let child = line(GUIDE, "{Trunkline, query: App").replace("my_app", "hello");
        self.replace(
            "lib/hello/application.ex",
            &format!("{DNS_CLUSTER},"),
            &child,
        );
        let start = line(GUIDE, "config :trunkline, start:");
        self.replace(
            "config/config.exs",
            "import_config",
            &format!("{start}\nimport_config"),
        );
    }

    /// Puts `child` in the place of the child of [`move_to_child`](Self::move_to_child).
    pub(crate) fn replace_child(&self, child: &str) {
        let moved = DNS_CLUSTER.replace("DNSCluster", "Trunkline");
        self.replace("lib/hello/application.ex", &moved, child);
    }

    /// Adds the dependency and the release step.
    pub(crate) fn add_package(&self) {
        self.add_dependency();
        self.add_step();
    }

    pub(crate) fn add_step(&self) {
        let steps = line(README, "releases: ").replace("my_app", "hello");
        self.replace("mix.exs", "releases: []", &steps);
    }

    /// Follows the install page, and removes the clone, which a colleague doesn't have.
    pub(crate) fn add_dependency(&self) {
        let install = fs::read_to_string(workspace::root().join(INSTALL)).unwrap();
        let mut blocks = install.split("```sh\n");
        let block = blocks.find(|it| it.starts_with("rm -rf vendor/")).unwrap();
        let (copy, _) = block.split_once("```").unwrap();
        let mut sh = Command::new("sh");
        run(sh.args(["-ec", copy]).current_dir(&self.root)).unwrap();
        fs::remove_dir_all(self.root.with_file_name("trunkline")).unwrap();
        let copied = fs::read_dir(self.root.join("vendor/trunkline/dist/release")).unwrap();
        assert_eq!(copied.count(), 2, "only the binary and SHA256SUMS");

        let dependency = line(INSTALL, "{:trunkline, path:");
        self.replace("mix.exs", "deps: []", &format!("deps: [{dependency}]"));
    }

    /// Mix compares times in whole seconds, so it would miss a change in the second of its last build.
    pub(crate) fn write(&self, file: &str, text: &str) {
        let path = self.root.join(file);
        let second_of_write = || {
            fs::write(&path, text).unwrap();
            fs::metadata(&path).unwrap().mtime()
        };
        let first = second_of_write();
        if self.root.join("_build").exists() {
            let is_later = || (second_of_write() > first).then_some(());
            wait::until("the next second", PATIENCE, is_later);
        }
    }

    pub(crate) fn append(&self, file: &str, text: &str) {
        let before = fs::read_to_string(self.root.join(file)).unwrap();
        self.write(file, &format!("{before}\n{text}\n"));
    }

    pub(crate) fn replace(&self, file: &str, old: &str, new: &str) {
        let text = fs::read_to_string(self.root.join(file)).unwrap();
        assert!(text.contains(old), "{file} has no {old}");
        self.write(file, &text.replace(old, new));
    }

    pub(crate) fn mix(&self, args: &[&str]) -> String {
        self.mix_in("prod", args)
    }

    pub(crate) fn mix_in(&self, environment: &str, args: &[&str]) -> String {
        let mut mix = self.otp.command("mix");
        mix.args(args).current_dir(&self.root);
        mix.envs([("MIX_ENV", environment), ("LANG", "C.UTF-8")]);
        run(mix.env_remove("TRUNKLINE_RELEASE")).unwrap()
    }

    /// Builds the release into the folder `name`.
    pub(crate) fn build(&self, name: &str) -> Built {
        self.mix(&["release", "--path", name]);
        self.built(name)
    }

    /// The release in the folder `name`.
    pub(crate) fn built(&self, name: &str) -> Built {
        Built {
            root: self.root.join(name),
        }
    }
}

/// The line of `document` that begins with `start`, also after the `+` of a diff.
pub(crate) fn line(document: &str, start: &str) -> String {
    let text = fs::read_to_string(workspace::root().join(document)).unwrap();
    let mut lines = text.lines().map(|it| it.trim().trim_start_matches('+'));
    lines
        .find(|it| it.starts_with(start))
        .unwrap_or_else(|| panic!("{document} has no {start}"))
        .to_owned()
}

/// The first block of code in `document` that contains `words`.
pub(crate) fn block(document: &str, words: &str) -> String {
    let page = fs::read_to_string(workspace::root().join(document)).unwrap();
    let mut blocks = page.split("\n```").skip(1).step_by(2);
    let found = blocks.find(|it| it.contains(words));
    let found = found.unwrap_or_else(|| panic!("{document} has no block with {words}"));
    let (_language, text) = found.split_once('\n').unwrap();
    text.to_owned()
}

/// A release.
pub(crate) struct Built {
    root: PathBuf,
}

impl Built {
    /// Replaces the release on `host`.
    pub(crate) fn install(&self, host: &Host) -> App {
        let root = host.dir().join("app");
        if root.exists() {
            fs::remove_dir_all(&root).unwrap();
        }
        run(Command::new("cp").arg("-al").args([&self.root, &root])).unwrap();
        App {
            host: host.clone(),
            root,
        }
    }
}

/// A release on a host.
pub(crate) struct App {
    pub(crate) host: Host,
    pub(crate) root: PathBuf,
}

/// What the application answers on its port.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Page {
    pub(crate) node: String,
    pub(crate) peers: Vec<String>,
    /// The peers that it has lost since its start, in order.
    pub(crate) lost: Vec<String>,
}

impl App {
    /// `program` in a new shell, outside of the release's folder.
    pub(crate) fn command(&self, program: &Path) -> Command {
        self.host.command(program)
    }

    pub(crate) fn bin(&self, name: &str) -> Command {
        self.command(&self.root.join("bin").join(name))
    }

    /// Starts `command`, and waits until the application answers.
    pub(crate) fn start(&self, command: Command) -> Process {
        let _turn = Turn::of(1).unwrap();
        let mut process = self.host.start(command, "app.log").unwrap();
        let is_up = wait::within(PATIENCE, || match process.ended() {
            Some(_) => Some(false),
            None => self.page().map(|_| true),
        });
        assert_eq!(is_up, Some(true), "{}", process.output());
        process
    }

    pub(crate) fn page(&self) -> Option<Page> {
        let connect = || TcpStream::connect(("127.0.0.1", 4000));
        let stream = self.host.inside(connect).unwrap().ok()?;
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        let text = read_to_string(stream).ok()?;
        let mut lines = text.lines();
        let words = |line: &str| line.split_whitespace().map(str::to_owned).collect();
        Some(Page {
            node: lines.next()?.to_owned(),
            peers: words(lines.next()?),
            lost: words(lines.next()?),
        })
    }
}
