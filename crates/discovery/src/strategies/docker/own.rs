//! The container that this program runs in.

use toml::Table;

use super::peers::Peers;
use crate::config::{BuildCx, ConfigError};
use crate::platform::{Env, OwnAddress};

/// Asks the engine for the address of our own container on the topology's network. Outside of a
/// container nothing is asked. `build` makes the question from the options in `table`.
pub(super) fn address(
    table: &Table,
    env: &Env,
    build: fn(&str, &Table, &BuildCx) -> Result<Peers, ConfigError>,
) -> OwnAddress {
    let table = table.clone();
    let env = env.clone();
    OwnAddress::new(move || {
        let table = table.clone();
        let env = env.clone();
        Box::pin(async move {
            let id = container(&env)?;
            let peers = build("", &table, &BuildCx::new(env)).ok()?;
            peers.address_of(id).await
        })
    })
}

/// The id of our own container. Docker and Podman mount `/etc/hostname` from a folder with this
/// name.
fn container(env: &Env) -> Option<String> {
    let mounts = crate::text::read_lossy(&env.system_path("proc/self/mountinfo"))?;
    // The fifth field is where it is mounted, the fourth what (`man 5 proc_pid_mountinfo`).
    let mut mounts = mounts.lines().map(|line| line.split(' ').skip(3));
    let source = mounts.find_map(|mut fields| {
        let source = fields.next()?;
        (fields.next()? == "/etc/hostname").then_some(source)
    })?;
    let is_id = |part: &&str| part.len() == 64 && part.bytes().all(|b| b.is_ascii_hexdigit());
    source.split('/').find(is_id).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn docker_and_podman_mount_the_host_name_from_the_containers_folder() {
        let root = tempfile::tempdir().unwrap();
        let env = Env::from_iter([("", "")]).with_root(root.path());
        assert_eq!(container(&env), None);
        let id = "4f1b8ff8fd7f".repeat(6)[..64].to_owned();
        let hostname = "rw,relatime - ext4 /dev/vda1 rw";
        let folders = [
            "/var/lib/docker/containers/ID/hostname",
            "/containers/storage/overlay-containers/ID/userdata/hostname",
            "/etc/hostname",
        ];
        fs::create_dir_all(root.path().join("proc/self")).unwrap();
        for folder in folders {
            let folder = folder.replace("ID", &id);
            let mounts = format!(
                "22 1 0:21 / /proc rw - proc proc rw\n\
                 23 1 254:1 {folder} /etc/hostname {hostname}\n"
            );
            fs::write(root.path().join("proc/self/mountinfo"), mounts).unwrap();
            let found = folder.contains(&id).then(|| id.clone());
            assert_eq!(container(&env), found, "{folder}");
        }
    }
}
