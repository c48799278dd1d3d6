//! Strategies of libcluster and related libraries that are not built in, or that name nodes in
//! another way.

use toml::Table;

use crate::config::ConfigError;
use crate::strategies::{find, name_of};

/// The replacement for the strategy `name`; `None` if it is built in or unknown.
pub fn instead(name: &str) -> Option<&'static str> {
    if find(name).is_some() {
        return None;
    }
    let name = name.to_lowercase();
    let found = TABLE.iter().find(|(word, _)| name.contains(word));
    found.map(|(_, instead)| *instead)
}

/// How the nodes of the strategy `name` differ from those that ours finds, and what to do; `None`
/// if they don't.
pub fn renamed(name: &str) -> Option<(&'static str, &'static str)> {
    let module = name.strip_prefix("Elixir.").unwrap_or(name);
    let found = RENAMED.iter().find(|(renamed, ..)| *renamed == module);
    found.map(|(_, what, cure)| (*what, *cure))
}

/// A warning if the topology names a strategy whose nodes have other names than ours finds.
pub(crate) fn other_names(path: &str, options: &Table) -> Option<ConfigError> {
    let name = name_of(options)?;
    let (what, cure) = renamed(name)?;
    let cure = format!("{cure}; then write strategy = {:?}", find(name)?.name);
    Some(ConfigError::new(path, Some("strategy"), what, cure))
}

const RENAMED: &[(&str, &str, &str)] = &[
    (
        "Cluster.Strategy.EC2Tag",
        "Cluster.Strategy.EC2Tag has nodes like app@i-0123456789abcdef0, and ec2 finds only those like app@10.0.0.5",
        RENAME,
    ),
    (
        "ClusterECS.Strategy.Metadata",
        "ClusterECS.Strategy.Metadata has nodes like app@ip-10-0-0-5.eu-west-1.compute.internal, and ecs finds only those like app@10.0.0.5",
        RENAME,
    ),
    (
        "ClusterGCE.Strategy.Labels",
        "ClusterGCE.Strategy.Labels has nodes like web_1@web-1.us-central1-a.c.shop.internal, and gce by default finds only those like app@10.0.0.5",
        "set mode = \"dns\" and node_basename = \"learn\"",
    ),
];
const RENAME: &str =
    "remove the nodes' names from vm.args and env.sh, so that `trunkline exec` names them";

const LIST: &str =
    "use http with the address of its API, or exec with a program that prints the nodes";
const DROPLETS: &str = "use digitalocean with a token, a tag_name and a node_basename";
const SERVICE: &str = "use dns on the service's name";
const CONSUL: &str = "use dns on SERVICE.service.consul, with Consul's DNS port in nameservers";

/// A word in the name of the module or library, in small letters, and its replacement. The first
/// match is used.
const TABLE: &[(&str, &str)] = &[
    (
        "authenticatedgossip",
        "use gossip with a secret and format = \"authenticated\"; its packets differ, \
         so during the move run both side by side, on different ports",
    ),
    // With a dot, so that a misspelling of our own name gets its hint.
    ("digitalocean.", DROPLETS),
    (".digitalocean", DROPLETS),
    ("flyio", "use fly, which finds the Machines of this app"),
    ("rancher", SERVICE),
    ("docker", "use docker with a label of the containers"),
    ("caravan", CONSUL),
    (
        "beanstalk",
        "use ec2 with ec2_tagname = \"elasticbeanstalk:environment-name\"",
    ),
    ("gae", LIST),
    ("scaleway", LIST),
    ("ecto", LIST),
    ("mongo", LIST),
    ("hyparview", LIST),
    ("gigalixir", LIST),
    ("uplink", LIST),
    ("yasd", LIST),
    ("cloud-foundry", LIST),
    ("cloudfoundry", LIST),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_libraries_for_droplets_and_fly_lead_to_our_strategies() {
        for (module, ours) in [
            ("ClusterDigitalOcean.TagStrategy", "use digitalocean"),
            ("FlyioLibcluster.Strategy", "use fly"),
        ] {
            assert!(instead(module).unwrap().starts_with(ours), "{module}");
        }
    }

    #[test]
    fn strategies_that_are_not_built_in_have_a_substitute() {
        for name in ["Cluster.Strategy.Rancher", "Cluster.Strategy.Scaleway"] {
            assert!(instead(name).is_some(), "{name}");
        }
        for name in ["dns", "Cluster.Strategy.Kubernetes", "dsn", ""] {
            assert_eq!(instead(name), None, "{name}");
        }
    }
}
