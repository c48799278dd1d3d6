//! A CPU quota for the processes of a host: a control group of version 1 or 2.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};

/// The CPU time that a host gets in each period, in microseconds.
#[derive(Clone, Copy, Debug)]
pub struct Quota {
    time: u32,
    period: u32,
}

impl Quota {
    /// A pod with `limits.cpu: 100m`.
    pub const POD: Self = Self {
        time: 10_000,
        period: 100_000,
    };

    /// Fly's smallest machine, once its burst is spent.
    pub const FLY: Self = Self {
        time: 5000,
        period: 80_000,
    };

    /// Makes the group `name` with this quota.
    pub(crate) fn make_group(self, name: &str) -> Result<()> {
        let (Self { time, period }, group) = (self, group(name));
        fs::create_dir_all(&group).with_context(|| format!("make {}", group.display()))?;
        let write = |file: &str, text: String| {
            fs::write(group.join(file), text)
                .with_context(|| format!("{} needs the controller cpu", group.display()))
        };

        if group.starts_with(VERSION_1) {
            write("cpu.cfs_period_us", period.to_string())?;
            write("cpu.cfs_quota_us", time.to_string())
        } else {
            write("cpu.max", format!("{time} {period}"))
        }
    }
}

/// The file that takes the processes of the group `name`.
pub(crate) fn processes(name: &str) -> PathBuf {
    group(name).join("cgroup.procs")
}

/// Removes the group `name`, if there is one.
pub(crate) fn remove_group(name: &str) {
    fs::remove_dir(group(name)).ok();
}

fn group(name: &str) -> PathBuf {
    let has_version_1 = Path::new(VERSION_1).join("cpu.cfs_quota_us").exists();
    Path::new(if has_version_1 { VERSION_1 } else { VERSION_2 }).join(name)
}

const VERSION_1: &str = "/sys/fs/cgroup/cpu";
const VERSION_2: &str = "/sys/fs/cgroup";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::netns::Lab;

    #[test]
    fn busy_command_is_throttled_and_the_group_ends_with_its_host() {
        let lab = Lab::new().unwrap();
        let host = lab.host(1).unwrap();
        host.limit_cpu(Quota::FLY).unwrap();
        let script = "seq 3000000 >/dev/null; grep -o 'tl-.*' /proc/self/cgroup";
        let group = group(host.run("sh", &["-c", script]).unwrap().trim());

        let figures = fs::read_to_string(group.join("cpu.stat")).unwrap();
        assert!(!figures.contains("nr_throttled 0"), "{figures}");
        drop(host);
        assert!(!group.exists());
    }
}
