//! The machine and the programs that were measured.

use std::fs;
use std::process::Command;

/// The processor and the kernel.
pub(crate) fn processor() -> String {
    let info = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = info
        .lines()
        .find_map(|line| line.strip_prefix("model name")?.split_once(": "))
        .map_or("unknown processor", |(_, name)| name);
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let kernel = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    format!("{model}, {cores} cores, Linux {}", kernel.trim())
}

/// The machine, its TCP congestion control (`bbr` paces even on loopback, which large messages
/// feel), and versions.
pub(crate) fn describe() -> Vec<String> {
    let congestion = fs::read_to_string("/proc/sys/net/ipv4/tcp_congestion_control");
    let foreign = include_str!("../peers/Cargo.lock");
    let own = include_str!("../../Cargo.lock");
    vec![
        processor(),
        format!(
            "`net.ipv4.tcp_congestion_control` {}",
            congestion.as_deref().map_or("unknown", str::trim)
        ),
        otp(),
        said("rustc", &["--version"]),
        format!(
            "tokio {}, erl_dist {}, eetf {}, ractor_cluster {}",
            version(own, "tokio"),
            version(foreign, "erl_dist"),
            version(foreign, "eetf"),
            version(foreign, "ractor_cluster"),
        ),
    ]
}

/// The release on the PATH.
pub(crate) fn otp() -> String {
    let erlang = "io:put_chars([erlang:system_info(otp_release), \", erts \", erlang:system_info(version)]), halt().";
    format!("OTP {}", said("erl", &["-noshell", "-eval", erlang]))
}

/// The date of a measurement that has just ended.
pub(crate) fn today() -> String {
    said("date", &["-u", "+%F"])
}

fn said(program: &str, args: &[&str]) -> String {
    let output = Command::new(program).args(args).output();
    output.map_or_else(
        |_| format!("no {program}"),
        |output| String::from_utf8_lossy(&output.stdout).trim().to_owned(),
    )
}

/// The version of a package in a lock file.
fn version<'a>(lock: &'a str, package: &str) -> &'a str {
    let name = format!("name = \"{package}\"");
    lock.lines()
        .skip_while(|line| *line != name)
        .find_map(|line| line.strip_prefix("version = \"")?.strip_suffix('"'))
        .unwrap_or("?")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_version_of_each_peer_is_whole() {
        for package in ["erl_dist", "eetf", "ractor_cluster"] {
            let version = version(include_str!("../peers/Cargo.lock"), package);
            let parts = version.split('.').filter(|part| !part.is_empty());
            assert_eq!(parts.count(), 3, "{package} {version}");
        }
    }
}
