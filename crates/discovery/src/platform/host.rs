//! A host of no known platform. Uses its own addresses.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};
use std::time::Duration;

use futures_util::future::{BoxFuture, ready};
use futures_util::stream::BoxStream;
use futures_util::{FutureExt as _, StreamExt as _, stream};
use tokio::time::{sleep, timeout};
use trunkline_proto::NodeName;

use super::{Env, OwnAddress};
use crate::dns::{Family, Resolver};

/// The limit for looking up all names together, because a starting release waits for them.
const PATIENCE: Duration = Duration::from_secs(3);

/// How many names are looked up at once.
const SIDE_BY_SIDE: usize = 16;

/// Documentation addresses, which no host has. The route to them is that to the internet.
const ELSEWHERE: [IpAddr; 2] = [
    IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1)),
    IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 1)),
];

/// The address of this host from which `there` is reached. Sends nothing: connecting a UDP socket
/// only reads the routing table.
///
/// # Errors
/// When there is no way to it.
pub fn address_towards(there: IpAddr) -> io::Result<IpAddr> {
    let any = match there {
        IpAddr::V4(_) => IpAddr::V4(Ipv4Addr::UNSPECIFIED),
        IpAddr::V6(_) => IpAddr::V6(Ipv6Addr::UNSPECIFIED),
    };
    let socket = UdpSocket::bind((any, 0))?;
    // `there` may be the broadcast address of a network.
    socket.set_broadcast(true)?;
    socket.connect((there, 9))?;
    Ok(socket.local_addr()?.ip())
}

/// Whether this host has the address: the route to it then starts there.
pub fn is_own_address(ip: IpAddr) -> bool {
    ip.is_loopback() || address_towards(ip).is_ok_and(|from| from == ip)
}

/// Whether this host has the name.
pub fn is_own_name(name: &str) -> bool {
    is_name_of(&rustix::system::uname().nodename().to_string_lossy(), name)
}

/// Whether `name` is `host` in full, up to the first dot, or as mDNS has it (RFC 6762).
fn is_name_of(host: &str, name: &str) -> bool {
    let short = host.split('.').next().unwrap_or_default();
    [host, short, &format!("{short}.local")]
        .iter()
        .any(|own| own.eq_ignore_ascii_case(name))
}

/// What a list of nodes says about this host.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Listed {
    /// This is its node.
    Here(NodeName),
    /// Its nodes are all on other hosts.
    Elsewhere,
    /// It names no host, or several nodes of this one.
    Unclear,
}

/// Looks for the listed node that is on this host. If there are several, for the one with the
/// release's name.
pub(super) async fn look_in(listed: &[NodeName], release: Option<&str>) -> Listed {
    // Every host has these addresses.
    let is_loopback = |node: &NodeName| {
        node.host() == "localhost" || node.ip().is_some_and(|ip| ip.is_loopback())
    };
    let listed = Vec::from_iter(listed.iter().filter(|node| !is_loopback(node)));

    let look = async {
        let mut here = Vec::new();
        for &node in &listed {
            let is_here = match node.ip() {
                Some(ip) => is_own_address(ip),
                None if is_own_name(node.host()) => true,
                None => addresses(node.host()).await.into_iter().any(is_own_address),
            };
            if is_here {
                here.push(node);
            }
        }
        here
    };
    let here = timeout(PATIENCE, look).await.unwrap_or_default();

    match here[..] {
        [] if !listed.is_empty() => Listed::Elsewhere,
        [only] => Listed::Here(only.clone()),
        _ => {
            let same = here.iter().find(|node| Some(node.alive()) == release);
            same.map_or(Listed::Unclear, |&node| Listed::Here(node.clone()))
        }
    }
}

/// The address that the first of these services knows.
pub(super) async fn known_address(services: &[OwnAddress]) -> Option<IpAddr> {
    let look = async {
        for service in services.iter().filter(|it| it.is_service()) {
            if let Some(ip) = service.ask().await {
                return Some(ip);
            }
        }
        None
    };
    timeout(PATIENCE, look).await.ok().flatten()
}

/// This host's address in the network of its peers, otherwise the one from which it reaches other
/// hosts. `topologies`, `hosts` and `listed` have the addresses of the peers.
pub(super) async fn own_address(
    topologies: &[OwnAddress],
    hosts: &[String],
    listed: &[NodeName],
    preferred: Family,
) -> Option<IpAddr> {
    let topologies = topologies.iter().filter(|topology| !topology.is_service());
    let lookups = lookups(topologies, hosts, listed, preferred);
    let found = address_among(lookups, preferred).await;
    found
        .or_else(|| first_task_address(hosts))
        .or_else(outward_address)
}

/// The addresses of the nodes that the topologies list, as far as they can be read in time.
pub(super) async fn listed_addresses(
    topologies: &[OwnAddress],
    hosts: &[String],
    listed: &[NodeName],
    preferred: Family,
) -> Vec<IpAddr> {
    let topologies = topologies.iter().filter(|topology| topology.lists_nodes());
    let found = answers(lookups(topologies, hosts, listed, preferred), preferred);
    found.collect().await
}

type Lookup = BoxFuture<'static, Vec<IpAddr>>;

fn lookups<'a>(
    topologies: impl Iterator<Item = &'a OwnAddress>,
    hosts: &[String],
    listed: &[NodeName],
    preferred: Family,
) -> Vec<Lookup> {
    let mut lookups: Vec<_> = topologies.map(|it| it.addresses(preferred)).collect();
    for host in hosts {
        let host = host.clone();
        let lookup = async move { Resolver::default().addresses_for(&host, preferred).await };
        lookups.push(lookup.boxed());
    }
    let listed = listed.iter().filter_map(NodeName::ip);
    lookups.push(ready(listed.filter(|ip| !ip.is_loopback()).collect()).boxed());
    lookups
}

/// The addresses that the lookups find in time, in order. IPv6 moves to the front only within one
/// answer, because a later lookup may find a family that the topology leaves out.
fn answers(lookups: Vec<Lookup>, preferred: Family) -> BoxStream<'static, IpAddr> {
    let answers = stream::iter(lookups).buffered(SIDE_BY_SIDE);
    let ordered = move |mut answer: Vec<IpAddr>| {
        if preferred == Family::V6 {
            answer.sort_by_key(IpAddr::is_ipv4);
        }
        stream::iter(answer)
    };
    let in_time = answers.take_until(sleep(PATIENCE));
    in_time.flat_map(ordered).boxed()
}

/// The first address that the lookups find and this host has. If it has none of them, the one from
/// which it reaches the first that has a route: DNS lists a container only after its start.
pub(super) async fn address_among(lookups: Vec<Lookup>, preferred: Family) -> Option<IpAddr> {
    let mut found = answers(lookups, preferred);
    let mut towards = None;
    while let Some(ip) = found.next().await {
        if is_own_address(ip) {
            return Some(ip);
        }
        towards = towards.or_else(|| address_towards(ip).ok().filter(is_routable));
    }
    towards
}

/// The address of the first task of a Swarm service, for which `tasks.SERVICE` lists no peer. Its
/// default route leads into a bridge of the host. Docker gives the host name only the addresses in
/// the service's networks (`doUpdateHostsFile` in libnetwork).
fn first_task_address(hosts: &[String]) -> Option<IpAddr> {
    hosts.iter().find(|host| host.starts_with("tasks."))?;
    let uname = rustix::system::uname();
    let found = Resolver::default().in_hosts_file(&uname.nodename().to_string_lossy());
    let mut found = found.ok()?.into_iter();
    found.find(|ip| is_routable(ip) && is_own_address(*ip))
}

/// The address from which this host reaches other hosts. IPv4 comes first, unless it is link-local:
/// on EKS a pod of an IPv6 cluster has such an address for outgoing traffic.
pub(super) fn outward_address() -> Option<IpAddr> {
    let found = ELSEWHERE.into_iter();
    let found = found.filter_map(|ip| address_towards(ip).ok());
    found.min_by_key(|ip| !is_routable(ip))
}

/// Whether hosts of other networks can reach this address.
fn is_routable(ip: &IpAddr) -> bool {
    let is_link_local = match ip {
        IpAddr::V4(ip) => ip.is_link_local(),
        IpAddr::V6(ip) => ip.is_unicast_link_local(),
    };
    !is_link_local && !ip.is_loopback() && !ip.is_unspecified()
}

/// `alive` with the host that OTP adds to a name without one: the short host name, or the long one
/// with `RELEASE_DISTRIBUTION=name`. `None` if this host has no long name. OTP doesn't start such a
/// node either.
pub fn completed(alive: &str, env: &Env) -> Option<NodeName> {
    let uname = rustix::system::uname();
    let host = uname.nodename().to_string_lossy();
    let (short, domain) = host.split_once('.').unwrap_or((&host, ""));
    let long = env.text("RELEASE_DISTRIBUTION") == Some("name");
    let host = match (long, domain) {
        (false, _) => short.to_owned(),
        (true, "") => format!("{short}.{}", domain_of(short, env)?),
        (true, domain) => format!("{short}.{domain}"),
    };
    format!("{alive}@{host}").parse().ok()
}

/// The domain as OTP finds it (`inet_config`): `domain` of `resolv.conf`, otherwise the long name
/// beside the short one in the hosts file.
fn domain_of(short: &str, env: &Env) -> Option<String> {
    let read = |path| crate::text::read_lossy(&env.system_path(path)).unwrap_or_default();
    let resolver = read("etc/resolv.conf");
    let hosts = read("etc/hosts");
    let from_resolver = resolver.lines().find_map(|line| {
        let mut words = line.split_whitespace();
        (words.next() == Some("domain")).then(|| words.next())?
    });
    let from_hosts = || {
        let mut lines = hosts
            .lines()
            .map(|line| line.split('#').next().unwrap_or_default());
        lines.find_map(|line| {
            let mut names = line.split_whitespace().skip(1);
            let (first, rest) = names.next()?.split_once('.')?;
            (first == short && names.any(|name| name == short)).then_some(rest)
        })
    };
    from_resolver.or_else(from_hosts).map(str::to_owned)
}

async fn addresses(host: &str) -> Vec<IpAddr> {
    Resolver::default()
        .addresses(host)
        .await
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn names(texts: &[&str]) -> Vec<NodeName> {
        texts.iter().map(|text| text.parse().unwrap()).collect()
    }

    #[tokio::test]
    async fn the_listed_node_of_this_host() {
        let uname = rustix::system::uname();
        let own = uname.nodename().to_string_lossy();
        let list = names(&["app@192.0.2.7", &format!("app@{own}"), "app@127.0.0.1"]);
        assert_eq!(look_in(&list, None).await, Listed::Here(list[1].clone()));
        let list = names(&["app@192.0.2.7", "app@127.0.0.1", "app@localhost"]);
        assert_eq!(look_in(&list, None).await, Listed::Elsewhere);
        // Two nodes on one host: the release's name decides.
        let list = names(&[&format!("app@{own}"), &format!("api@{own}")]);
        assert_eq!(look_in(&list, None).await, Listed::Unclear);
        assert_eq!(
            look_in(&list, Some("api")).await,
            Listed::Here(list[1].clone())
        );
    }

    #[test]
    fn host_has_its_full_its_short_and_its_mdns_name() {
        for (host, name, expected) in [
            ("Anns-Mac.local", "anns-mac.local", true),
            ("mac.lan", "mac.lan", true),
            ("mac.lan", "mac", true),
            ("mac.lan", "mac.local", true),
            ("mac.lan", "mac.example", false),
            ("mac.local", "other.local", false),
        ] {
            assert_eq!(is_name_of(host, name), expected, "{host} {name}");
        }
    }

    #[test]
    fn a_name_without_a_host_gets_the_one_that_otp_adds() {
        let root = tempfile::tempdir().unwrap();
        let mut env: Env = Env::from_iter([("", "")]).with_root(root.path());
        let uname = rustix::system::uname();
        let short = uname.nodename().to_string_lossy();
        let short = short.split('.').next().unwrap();
        let name = |env: &Env| completed("app", env).map(|node| node.to_string());
        assert_eq!(name(&env), Some(format!("app@{short}")));

        env.set("RELEASE_DISTRIBUTION", "name");
        fs::create_dir(root.path().join("etc")).unwrap();
        let hosts = format!("127.0.0.1 localhost\n127.0.1.1 {short}.example.org {short}\n");
        fs::write(root.path().join("etc/hosts"), hosts).unwrap();
        assert_eq!(name(&env), Some(format!("app@{short}.example.org")));
        fs::write(root.path().join("etc/resolv.conf"), "domain corp.test\n").unwrap();
        assert_eq!(name(&env), Some(format!("app@{short}.corp.test")));
    }
}
