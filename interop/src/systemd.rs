//! An isolated Debian system whose first process is systemd.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use tempfile::TempDir;

use crate::netns::Host;
use crate::process::{Process, run};
use crate::verb::Said;
use crate::{debian, wait, workspace};

/// The booted system. It ends when dropped.
#[derive(Debug)]
pub struct Systemd {
    /// systemd's process id outside.
    first: String,
    // Dropped in this order: processes, their control groups, their files.
    _keeper: Process,
    _group: Group,
    dir: TempDir,
}

/// `systemd-run --pipe` needs D-Bus, and a release needs the last three.
const PACKAGES: &str =
    "systemd,base-files,procps,dash,coreutils,sed,grep,dbus,mawk,libstdc++6,zlib1g";

const PATIENCE: Duration = Duration::from_secs(60);

/// Makes the system from `$1`, a folder that stays as it is, and boots it in `$2`. The binary `$3`
/// is its `trunkline`, where there is one.
const BOOT: &str = r#"
set -e
mount --make-rprivate /
mount -t tmpfs tmpfs "$2"
mkdir "$2/up" "$2/work" "$2/root"
mount -t overlay overlay -o "lowerdir=$1,upperdir=$2/up,workdir=$2/work" "$2/root"
cd "$2/root"
mkdir -p proc sys run tmp dev etc/trunkline
mount -t proc proc proc
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
for folder in run tmp dev; do mount -t tmpfs tmpfs $folder; done
chmod 755 run
for device in null zero full random urandom tty; do touch dev/$device; mount --bind /dev/$device dev/$device; done
mkdir dev/pts dev/shm
mount -t devpts -o newinstance,ptmxmode=0666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
: >etc/machine-id
printf '[Manager]\nDefaultEnvironment=TRUNKLINE_LOG=debug\n' >etc/systemd/system.conf
if [ "$3" ]; then
    touch usr/bin/trunkline
    mount --bind "$3" usr/bin/trunkline
fi
ip link set lo up
exec chroot . /usr/bin/env -i container=trunkline PATH=/usr/bin:/usr/sbin /usr/lib/systemd/systemd --unit=basic.target
"#;

impl Systemd {
    /// A small Debian without a network, with the `trunkline` that users install. Returns when it
    /// has booted.
    ///
    /// # Errors When a package cannot be downloaded, or this system allows no namespaces.
    pub fn boot() -> Result<Self> {
        let base = workspace::target().join("interop/bookworm-systemd");
        let stamp = base.with_extension("packages");
        workspace::once(&stamp, PACKAGES, || {
            debian::unpack("bookworm", PACKAGES, &base)
        })?;
        let mut unshare = Command::new("unshare");
        unshare.arg("--net");
        Self::start(&unshare, &base, Some(&workspace::dist()))
    }

    /// A host of a lab with what is installed in `base`, and without `trunkline`. Returns when it
    /// has booted.
    ///
    /// # Errors
    /// When this system allows no namespaces.
    pub fn boot_on(host: &Host, base: &Path) -> Result<Self> {
        let mut unshare = Command::new("ip");
        unshare.args(["netns", "exec", host.namespace(), "unshare"]);
        let system = Self::start(&unshare, base, None)?;
        for file in ["hosts", "resolv.conf"] {
            let lab = Path::new("/etc/netns").join(host.namespace()).join(file);
            system.write(&format!("/etc/{file}"), &fs::read_to_string(lab)?)?;
        }
        let named = system.sh(&format!("hostname host-{}", host.n()))?;
        ensure!(named.code == 0, "{named:?}");
        Ok(system)
    }

    /// Boots `base` in the namespaces that `unshare` makes, and further ones.
    fn start(unshare: &Command, base: &Path, trunkline: Option<&Path>) -> Result<Self> {
        let dir = crate::folder::new("systemd-")?;
        let group = Group::new(dir.path())?;
        let root = dir.path().join("root");
        fs::create_dir(&root)?;
        let mut keeper = Command::new("sh");
        keeper
            .args(["-c", "echo $$ >\"$0/cgroup.procs\" && exec \"$@\""])
            .arg(&group.0)
            .arg(unshare.get_program())
            .args(unshare.get_args())
            .args(["--mount", "--pid", "--fork", "--kill-child"])
            .args(["--uts", "--ipc", "--cgroup", "sh", "-c", BOOT, "sh"])
            .args([base, &root])
            .args(trunkline);
        let keeper = Process::start(keeper, dir.path().join("boot.log"))?;
        let children = format!("/proc/{0}/task/{0}/children", keeper.id());
        let first = wait::within(PATIENCE, || {
            let first = fs::read_to_string(&children).ok()?.trim().to_owned();
            let program = fs::read_to_string(format!("/proc/{first}/comm")).ok()?;
            (program.trim() == "systemd").then_some(first)
        });
        let first = first.with_context(|| format!("no systemd: {}", keeper.output()))?;
        let system = Self {
            first,
            _keeper: keeper,
            _group: group,
            dir,
        };
        wait::until("systemd to be up", PATIENCE, || {
            let said = system.sh("systemctl is-system-running").ok()?;
            (said.out.trim() == "running").then_some(())
        });
        Ok(system)
    }

    /// Runs a shell script inside.
    ///
    /// # Errors
    /// When it cannot be started.
    pub fn sh(&self, script: &str) -> Result<Said> {
        let mut command = Command::new("nsenter");
        command
            .args(["--target", &self.first])
            .args(["--mount", "--pid", "--net", "--uts", "--ipc", "--cgroup"])
            .args(["--root", "--wd", "sh", "-c", script]);
        Said::of(&mut command)
    }

    /// Writes a file inside.
    ///
    /// # Errors
    /// When it cannot be written.
    pub fn write(&self, path: &str, text: &str) -> Result<()> {
        let said = self.sh(&format!("cat >{path} <<'END OF FILE'\n{text}\nEND OF FILE"))?;
        ensure!(said.code == 0, "{path}: {said:?}");
        Ok(())
    }

    /// Copies a file or a folder of this machine to `path` inside.
    ///
    /// # Errors
    /// When it cannot be read or written.
    pub fn copy(&self, file: &Path, path: &str) -> Result<()> {
        let to = format!("/proc/{}/root{path}", self.first);
        run(Command::new("cp").arg("-rL").arg(file).arg(to)).map(drop)
    }

    /// Gives the system an address, on its loopback interface.
    ///
    /// # Errors
    /// When `ip` refuses it.
    pub fn add_address(&self, address: &str) -> Result<()> {
        let mut command = Command::new("nsenter");
        command.args(["--target", &self.first, "--net"]);
        run(command.args(["ip", "address", "add", address, "dev", "lo"])).map(drop)
    }

    /// A property of a unit.
    pub fn property(&self, unit: &str, name: &str) -> Option<String> {
        let said = self.sh(&format!("systemctl show --value --property={name} {unit}"));
        Some(said.ok()?.out.trim().to_owned())
    }
}

impl Drop for Systemd {
    /// The journal ends with the system, and a failed test needs it.
    fn drop(&mut self) {
        if let Ok(journal) = self.sh("journalctl --output short-iso-precise") {
            fs::write(self.dir.path().join("journal.log"), journal.out).ok();
        }
    }
}

/// A control group under which systemd makes its own.
#[derive(Debug)]
struct Group(String);

impl Group {
    /// Its name is that of the system's folder.
    fn new(folder: &Path) -> Result<Self> {
        let mounts = fs::read_to_string("/proc/self/mounts")?;
        let unified = mounts.lines().find_map(|line| {
            let mut words = line.split(' ').skip(1);
            let path = words.next()?;
            (words.next()? == "cgroup2").then_some(path)
        });
        let unified = unified.context("no control groups of version 2 are mounted")?;
        let name = folder.file_name().context("a temporary folder")?;
        let path = format!("{unified}/trunkline{}", name.display());
        fs::create_dir(&path)?;
        Ok(Self(path))
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        // A group is busy until the kernel has reaped its last process.
        wait::within(PATIENCE, || {
            let mut remove = Command::new("find");
            remove.args([&self.0, "-depth", "-type", "d", "-delete"]);
            run(&mut remove).ok()
        });
    }
}
