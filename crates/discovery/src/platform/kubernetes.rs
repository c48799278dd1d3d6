//! A pod of Kubernetes: its address, namespace and host name, and the node's name made of them.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use trunkline_proto::{Basename, NodeName};

use super::{Env, PlatformError, host};
use crate::dns::{Family, search_domains};

/// The folder in which Kubernetes puts a pod's token, the CA and the namespace.
pub(crate) const SERVICE_ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// What follows the `@` in the names of the nodes: `mode` in libcluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum PodHost {
    /// The pod's address: `app@10.0.0.5`.
    #[default]
    Ip,
    /// The pod's name in DNS: `app@10-0-0-5.shop.pod.cluster.local`.
    Dns {
        /// `cluster.local`.
        domain: String,
    },
    /// The host name of a pod in a StatefulSet: `app@db-0.db.shop.svc.cluster.local`.
    Hostname {
        /// The headless service. By default the one that the pod names.
        service: Option<String>,
        /// `cluster.local`.
        domain: String,
    },
}

/// The facts of a pod from which its node's name is made.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PodFacts<'a> {
    pub(crate) ip: IpAddr,
    pub(crate) namespace: &'a str,
    pub(crate) hostname: Option<&'a str>,
    pub(crate) service: Option<&'a str>,
}

impl PodHost {
    /// The part after the `@`. `Err` says what the pod lacks, as one clause.
    pub(crate) fn of(&self, pod: PodFacts<'_>) -> Result<String, &'static str> {
        let PodFacts { ip, namespace, .. } = pod;
        match self {
            Self::Ip => Ok(ip.to_string()),
            Self::Dns { domain } => {
                let dashed = ip.to_string().replace(['.', ':'], "-");
                Ok(format!("{dashed}.{namespace}.pod.{domain}"))
            }
            Self::Hostname { service, domain } => {
                let hostname = pod
                    .hostname
                    .ok_or("has no hostname, which a StatefulSet sets")?;
                let service = service.as_deref().or(pod.service);
                let service = service.ok_or("names no service: set kubernetes_service_name")?;
                Ok(format!("{hostname}.{service}.{namespace}.svc.{domain}"))
            }
        }
    }
}

/// The name of the node in this pod.
pub(super) fn node_name(
    env: &Env,
    basename: Option<&Basename>,
    pod_host: &PodHost,
) -> Result<NodeName, PlatformError> {
    let basename = basename.ok_or(PlatformError::Kubernetes)?;
    let ip = address(env)?;
    if *pod_host == PodHost::Ip {
        return Ok(NodeName::from_ip(basename, ip));
    }
    let hosts = crate::text::read_lossy(&env.system_path("etc/hosts")).unwrap_or_default();
    let hostname = hostname(env);
    let facts = PodFacts {
        ip,
        namespace: &namespace(env, &service_account(env)).ok_or(PlatformError::Missing {
            platform: super::Platform::Kubernetes,
            variable: "POD_NAMESPACE",
        })?,
        hostname: Some(&hostname),
        service: service(&hosts, &hostname),
    };
    let host = pod_host.of(facts).map_err(|_| PlatformError::NoService)?;
    let name = format!("{basename}@{host}");
    name.parse().map_err(|why| PlatformError::BadName {
        place: "kubernetes",
        value: name.clone(),
        why,
    })
}

/// The pod's address: `POD_IP` from the downward API, otherwise the one from which it reaches
/// others.
fn address(env: &Env) -> Result<IpAddr, PlatformError> {
    match env.text("POD_IP") {
        Some(text) => text.parse().map_err(|_| PlatformError::NoIp {
            variable: "POD_IP",
            value: text.to_owned(),
        }),
        None => host::outward_address().ok_or(PlatformError::Missing {
            platform: super::Platform::Kubernetes,
            variable: "POD_IP",
        }),
    }
}

/// The family that the node in this pod speaks: that of the address in `RELEASE_NODE`, otherwise
/// the pod's.
pub(crate) fn family(env: &Env) -> Family {
    let named = env.text("RELEASE_NODE");
    let named = named.and_then(|text| text.parse::<NodeName>().ok()?.ip());
    named.map_or_else(|| pod_family(env), Family::of)
}

/// The family of the pod's address. Outside of a pod it is IPv4.
pub(super) fn pod_family(env: &Env) -> Family {
    let signs = ["POD_IP", "KUBERNETES_SERVICE_HOST"];
    let is_pod = signs.iter().any(|name| env.get(name).is_some());
    let ip = is_pod.then(|| address(env).ok()).flatten();
    ip.map_or(Family::V4, Family::of)
}

/// [`SERVICE_ACCOUNT`] in this environment.
pub(crate) fn service_account(env: &Env) -> PathBuf {
    env.system_path(SERVICE_ACCOUNT.trim_start_matches('/'))
}

/// The pod's namespace: `POD_NAMESPACE` from the downward API, otherwise that of its service
/// account.
pub(crate) fn namespace(env: &Env, account: &Path) -> Option<String> {
    if let Some(namespace) = env.text("POD_NAMESPACE") {
        return Some(namespace.to_owned());
    }
    let text = std::fs::read_to_string(account.join("namespace")).ok()?;
    let text = text.trim();
    (!text.is_empty()).then(|| text.to_owned())
}

/// The domain of the cluster: `CLUSTER_DOMAIN`, otherwise the one in the pod's search list. The
/// kubelet begins that list with `NAMESPACE.svc.DOMAIN svc.DOMAIN`
/// (`pkg/kubelet/network/dns/dns.go`).
pub(crate) fn domain(env: &Env) -> String {
    if let Some(domain) = env.text("CLUSTER_DOMAIN") {
        return domain.trim_end_matches('.').to_owned();
    }
    let text = std::fs::read(env.system_path("etc/resolv.conf")).unwrap_or_default();
    let search = search_domains(&text);
    let found = search.iter().find_map(|entry| {
        let (_, services) = entry.split_once('.')?;
        let domain = services.strip_prefix("svc.")?;
        search.iter().any(|it| it == services).then_some(domain)
    });
    found.unwrap_or("cluster.local").to_owned()
}

/// The pod's name, which is also its host name, unless the pod sets another one or shares the
/// host's network.
pub(crate) fn hostname(env: &Env) -> String {
    let uname = || {
        rustix::system::uname()
            .nodename()
            .to_string_lossy()
            .into_owned()
    };
    env.text("POD_NAME").map_or_else(uname, str::to_owned)
}

/// The service of a pod in a StatefulSet. Kubernetes writes the long name into the hosts file:
/// `10.244.1.30 db-0.db.shop.svc.cluster.local db-0`.
fn service<'a>(hosts: &'a str, hostname: &str) -> Option<&'a str> {
    let names = hosts
        .lines()
        .flat_map(|line| line.split_whitespace().skip(1));
    names.into_iter().find_map(|name| {
        let rest = name.strip_prefix(hostname)?.strip_prefix('.')?;
        rest.split('.').next()
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn own_name_in_every_mode() {
        let root = tempfile::tempdir().unwrap();
        let etc = root.path().join("etc");
        fs::create_dir(&etc).unwrap();
        let hosts = "127.0.0.1\tlocalhost\n10.244.1.30\tdb-0.db.shop.svc.cluster.local\tdb-0\n";
        fs::write(etc.join("hosts"), hosts).unwrap();
        let account = root.path().join(&SERVICE_ACCOUNT[1..]);
        fs::create_dir_all(&account).unwrap();
        fs::write(account.join("namespace"), "shop").unwrap();

        let env = Env::from_iter([("POD_IP", "10.244.1.30"), ("POD_NAME", "db-0")]);
        let env = env.with_root(root.path());
        let basename: Basename = "app".parse().unwrap();
        let domain = || "cluster.local".to_owned();
        let other = Some("pets".to_owned());

        for (host, expected) in [
            (PodHost::Ip, "app@10.244.1.30"),
            (
                PodHost::Dns { domain: domain() },
                "app@10-244-1-30.shop.pod.cluster.local",
            ),
            (
                PodHost::Hostname {
                    service: None,
                    domain: domain(),
                },
                "app@db-0.db.shop.svc.cluster.local",
            ),
            (
                PodHost::Hostname {
                    service: other,
                    domain: domain(),
                },
                "app@db-0.pets.shop.svc.cluster.local",
            ),
        ] {
            let name = node_name(&env, Some(&basename), &host).unwrap();
            assert_eq!(name.as_str(), expected);
        }

        assert_eq!(
            node_name(&env, None, &PodHost::Ip),
            Err(PlatformError::Kubernetes)
        );
    }
}
