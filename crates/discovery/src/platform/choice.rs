//! Detects the platform, and chooses the strategy if nothing is configured.

use std::fmt;
use std::str::FromStr;

use toml::Table;

use super::{Env, fly, kubernetes};
use crate::dns::Family;

/// A platform that can tell a node its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Platform {
    /// A Fly Machine. Its environment has everything.
    Fly,
    /// A pod of Kubernetes. Its environment or its network has the address.
    Kubernetes,
    /// A DigitalOcean Droplet. Its metadata service has everything.
    Droplet,
    /// A virtual machine of Azure. Its metadata service has the address.
    Azure,
    /// An instance of Amazon EC2. Its metadata service has the address.
    Ec2,
    /// A task of Amazon ECS with an address of its own. Its metadata service has the address.
    Ecs,
    /// A virtual machine of Google Compute Engine. Its metadata service has the address.
    Gce,
    /// A server of Hetzner Cloud. Its metadata service has the address.
    Hetzner,
}

impl Platform {
    /// The platforms that are recognised without a topology, in the order of detection.
    pub const ALL: [Self; 3] = [Self::Fly, Self::Kubernetes, Self::Droplet];

    /// The platforms that name a node only if a topology or a flag names them.
    pub const CLOUDS: &'static [Self] =
        &[Self::Azure, Self::Ec2, Self::Ecs, Self::Gce, Self::Hetzner];

    /// The name on the command line.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Fly => "fly",
            Self::Kubernetes => "kubernetes",
            Self::Droplet => "droplet",
            Self::Azure => "azure",
            Self::Ec2 => "ec2",
            Self::Ecs => "ecs",
            Self::Gce => "gce",
            Self::Hetzner => "hetzner",
        }
    }
}

impl Platform {
    /// Variables for applications on this platform, unless they are set. `None` if no value for
    /// them is known.
    pub fn variables(self, env: &Env) -> Vec<(&'static str, Option<String>)> {
        match self {
            // For Ecto, because the private network is IPv6. For `dns_cluster`, the name to look
            // up.
            Self::Fly => vec![
                ("ECTO_IPV6", Some("true".to_owned())),
                (
                    "DNS_CLUSTER_QUERY",
                    env.text("FLY_APP_NAME").map(fly::query),
                ),
            ],
            _ => Vec::new(),
        }
    }

    /// The variables that an image for this platform can contain, because they are the same on
    /// every machine.
    pub const fn image_variables(self) -> &'static [(&'static str, &'static str)] {
        match self {
            // The lines that `fly launch` appends to a Dockerfile, in its order.
            Self::Fly => &[
                ("ECTO_IPV6", "true"),
                ("ERL_AFLAGS", "-proto_dist inet6_tcp"),
            ],
            _ => &[],
        }
    }

    /// The line in `env.sh` with which the platform's own guide sets the node's name, and the name
    /// that a shell makes of it here.
    pub fn guide(self, env: &Env) -> Option<(&'static str, String)> {
        match self {
            Self::Fly => Some((fly::GUIDE, fly::guides_name(env))),
            _ => None,
        }
    }

    /// How to set a secret on this platform, for people: `on Fly: fly secrets set`.
    pub const fn secrets(self) -> Option<&'static str> {
        match self {
            Self::Fly => Some("on Fly: fly secrets set"),
            _ => None,
        }
    }

    /// Whether its private network has IPv6 addresses only.
    pub const fn is_ipv6_only(self) -> bool {
        matches!(self, Self::Fly)
    }

    /// Whether a node that is named after its host speaks IPv6 here. In a pod that is so if the
    /// pod's address is an IPv6 one.
    pub fn uses_ipv6(self, env: &Env) -> bool {
        self.is_ipv6_only() || self == Self::Kubernetes && kubernetes::pod_family(env) == Family::V6
    }
}

impl fmt::Display for Platform {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl FromStr for Platform {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let all = || Self::ALL.iter().chain(Self::CLOUDS).copied();
        let found = all().find(|platform| platform.as_str() == text);
        found.ok_or_else(|| {
            let names: Vec<_> = all().map(Self::as_str).collect();
            format!("the platforms are {}", names.join(", "))
        })
    }
}

/// The machine's network whose address is in the node's name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Network {
    /// The VPC. On a Droplet IPv4 only.
    #[default]
    Private,
    /// The internet.
    Public,
}

impl Network {
    /// The name in the configuration and in the metadata service's paths.
    pub(crate) const fn as_str(self) -> &'static str {
        match self {
            Self::Private => "private",
            Self::Public => "public",
        }
    }
}

impl fmt::Display for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl FromStr for Network {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        [Self::Private, Self::Public]
            .into_iter()
            .find(|network| network.as_str() == text)
            .ok_or_else(|| "the networks are private, public".to_owned())
    }
}

/// The detected platform, and what showed it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Detected {
    /// The platform.
    pub platform: Platform,
    /// The variable or file that showed it.
    pub because: &'static str,
}

/// Other machines may have it, too.
const TOKEN: &str = "DIGITALOCEAN_TOKEN";

impl Detected {
    /// Whether only a token shows the platform, so that the cloud of a topology is more certain.
    pub fn is_guess(&self) -> bool {
        self.because == TOKEN
    }
}

/// The platform of this environment. More certain signs are checked first. `DIGITALOCEAN_TOKEN`
/// is a sign too: a host that has it and no other setting should use the Droplets' names.
pub fn detect(env: &Env) -> Option<Detected> {
    let is_set = |name| env.get(name).is_some();
    let (platform, because) = if is_set("FLY_APP_NAME") {
        (Platform::Fly, "FLY_APP_NAME")
    } else if is_set("KUBERNETES_SERVICE_HOST") {
        (Platform::Kubernetes, "KUBERNETES_SERVICE_HOST")
    } else if env.firmware_says("sys_vendor", "DigitalOcean") {
        (Platform::Droplet, "/sys/class/dmi/id/sys_vendor")
    } else if is_set(TOKEN) {
        (Platform::Droplet, TOKEN)
    } else {
        return None;
    };
    Some(Detected { platform, because })
}

/// The strategy that is used if nothing is configured.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum StrategyChoice {
    /// `fly`: the private DNS of the app. The strategy itself reads `DNS_CLUSTER_QUERY`.
    Fly,
    /// `dns` with this query.
    Dns {
        /// The DNS names to look up, with commas between them. It is empty if `DNS_CLUSTER_QUERY`
        /// was set to an empty value, which switches discovery off.
        query: String,
    },
    /// `kubernetes`: the pods around this one.
    Kubernetes,
    /// `ecs`: the tasks of the same service.
    Ecs,
    /// `digitalocean` with `DIGITALOCEAN_TOKEN`.
    DigitalOcean,
    /// `epmd`: the nodes that the local port mapper knows.
    LocalEpmd,
}

/// The choice, and its reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DefaultStrategy {
    /// The strategy.
    pub choice: StrategyChoice,
    /// The variable that decided it, or that there is none.
    pub because: &'static str,
}

impl StrategyChoice {
    /// The strategy's name, and its options.
    pub fn options(self) -> (&'static str, Table) {
        let mut options = Table::new();
        let name = match self {
            Self::Fly => "fly",
            Self::Dns { query } => {
                let query = match query.contains(',') {
                    true => Vec::from_iter(query_names(&query)).into(),
                    false => query.into(),
                };
                options.insert("query".into(), query);
                "dns"
            }
            Self::Kubernetes => "kubernetes",
            Self::Ecs => {
                // Whatever the application's nodes are named.
                options.insert("app_prefix".into(), "learn".into());
                "ecs"
            }
            Self::DigitalOcean => {
                let token = Table::from_iter([("env".to_owned(), "DIGITALOCEAN_TOKEN".into())]);
                options.insert("token".into(), token.into());
                "digitalocean"
            }
            Self::LocalEpmd => "local_epmd",
        };
        (name, options)
    }
}

/// The names in a value of `DNS_CLUSTER_QUERY`, which has commas between them.
pub(crate) fn query_names(query: &str) -> impl Iterator<Item = &str> {
    let names = query.split(',').map(str::trim);
    names.filter(|name| !name.is_empty())
}

/// The variables by which [`default_strategy`] chooses, in order.
pub const CHOSEN_BY: &[&str] = &[
    "FLY_APP_NAME",
    "DNS_CLUSTER_QUERY",
    "KUBERNETES_SERVICE_HOST",
    "DIGITALOCEAN_TOKEN",
    TASK,
];

/// ECS sets it in every container, to the address of the task's metadata service.
pub(crate) const TASK: &str = "ECS_CONTAINER_METADATA_URI_V4";

/// The strategy for a configuration without topologies.
pub fn default_strategy(env: &Env) -> DefaultStrategy {
    let query = env.text("DNS_CLUSTER_QUERY").map(str::to_owned);
    let (choice, because) = if fly::is_default(env) {
        (StrategyChoice::Fly, "FLY_APP_NAME")
    } else if let Some(query) = query {
        (StrategyChoice::Dns { query }, "DNS_CLUSTER_QUERY")
    } else if env.get("KUBERNETES_SERVICE_HOST").is_some() {
        (StrategyChoice::Kubernetes, "KUBERNETES_SERVICE_HOST")
    } else if env.get("DIGITALOCEAN_TOKEN").is_some() {
        (StrategyChoice::DigitalOcean, "DIGITALOCEAN_TOKEN")
    } else if env.get(TASK).is_some() {
        (StrategyChoice::Ecs, TASK)
    } else if env.given("DNS_CLUSTER_QUERY").is_some() {
        let query = String::new();
        (StrategyChoice::Dns { query }, "DNS_CLUSTER_QUERY")
    } else {
        (StrategyChoice::LocalEpmd, "no variable names a platform")
    };
    DefaultStrategy { choice, because }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn env(vars: &[(&str, &str)]) -> Env {
        vars.iter().copied().collect()
    }

    #[test]
    fn variables_decide_in_order() {
        let all = [
            ("FLY_APP_NAME", "hello"),
            ("KUBERNETES_SERVICE_HOST", "10.0.0.1"),
            ("DIGITALOCEAN_TOKEN", "t"),
        ];
        let seen =
            |skip: usize| detect(&env(&all[skip..]).with_root("/nowhere")).map(|d| d.platform);
        assert_eq!(seen(0), Some(Platform::Fly));
        assert_eq!(seen(1), Some(Platform::Kubernetes));
        assert_eq!(seen(2), Some(Platform::Droplet));
        assert_eq!(seen(3), None);
    }

    #[test]
    fn the_machines_maker_shows_a_droplet() {
        let root = tempfile::tempdir().unwrap();
        let dmi = root.path().join("sys/class/dmi/id");
        std::fs::create_dir_all(&dmi).unwrap();
        std::fs::write(dmi.join("sys_vendor"), "DigitalOcean\n").unwrap();
        let seen = detect(&env(&[]).with_root(root.path())).unwrap();
        assert_eq!(seen.platform, Platform::Droplet);
        std::fs::write(dmi.join("sys_vendor"), "QEMU\n").unwrap();
        assert_eq!(detect(&env(&[]).with_root(root.path())), None);
    }

    #[test]
    fn default_strategies() {
        let choice = |vars: &[(&str, &str)]| default_strategy(&env(vars)).choice;
        let off = StrategyChoice::Dns { query: "".into() };

        for query in [None, Some("q.internal"), Some("")] {
            let query = query.map(|query| ("DNS_CLUSTER_QUERY", query));
            let vars: Vec<_> = [("FLY_APP_NAME", "hello")]
                .into_iter()
                .chain(query)
                .collect();
            assert_eq!(choice(&vars), StrategyChoice::Fly, "{vars:?}");
        }

        assert_eq!(choice(&[("DNS_CLUSTER_QUERY", "")]), off);
        assert_eq!(
            choice(&[("DNS_CLUSTER_QUERY", ""), ("DIGITALOCEAN_TOKEN", "t")]),
            StrategyChoice::DigitalOcean
        );
        assert_eq!(
            choice(&[("DNS_CLUSTER_QUERY", "q"), ("DIGITALOCEAN_TOKEN", "t")]),
            StrategyChoice::Dns { query: "q".into() }
        );
        assert_eq!(
            choice(&[
                ("KUBERNETES_SERVICE_HOST", "h"),
                ("DIGITALOCEAN_TOKEN", "t")
            ]),
            StrategyChoice::Kubernetes
        );

        assert_eq!(
            choice(&[(TASK, "http://127.0.0.1/v4"), ("DIGITALOCEAN_TOKEN", "t")]),
            StrategyChoice::DigitalOcean
        );
        let task = choice(&[(TASK, "http://127.0.0.1/v4")]);
        assert_eq!(task, StrategyChoice::Ecs);
        assert_eq!(
            choice(&[("DIGITALOCEAN_TOKEN", "t")]),
            StrategyChoice::DigitalOcean
        );
        assert_eq!(choice(&[("FLY_APP_NAME", "")]), StrategyChoice::LocalEpmd);
    }
}
