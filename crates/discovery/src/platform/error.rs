//! Why our node's name can't be found.

use thiserror::Error;
use trunkline_proto::NameError;

use super::{Network, Platform};

/// Why the platform gives this node no name. `Display` is one clause that says what went wrong.
/// [`place`](Self::place) and [`cure`](Self::cure) complete the line. Nothing was changed.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum PlatformError {
    /// There is neither a name nor a platform.
    #[error("cannot name this node: RELEASE_NODE is not set and no platform was recognised")]
    NoPlatform,
    /// This is a pod, and nothing gives the part of the name before the `@`.
    #[error("cannot name this node: it has an address, but nothing says what is before the @")]
    Kubernetes,
    /// The nodes are named after their service, and this pod names none.
    #[error("cannot name this node: its pod belongs to no service")]
    NoService,
    /// A string is not a node name.
    #[error("{value:?} is not a node name: {why}")]
    BadName {
        /// Where it was read.
        place: &'static str,
        /// The text.
        value: String,
        /// What is wrong with it.
        why: NameError,
    },
    /// A variable of the platform is not set.
    #[error("cannot name this node: {variable} is not set")]
    Missing {
        /// The platform.
        platform: Platform,
        /// The variable.
        variable: &'static str,
    },
    /// A variable of the platform has no IP address.
    #[error("{value:?} in {variable} is not an IP address")]
    NoIp {
        /// The variable.
        variable: &'static str,
        /// The text.
        value: String,
    },
    /// The URL of the metadata service is not valid.
    #[error("{url:?} is not a URL: {why}")]
    BadMetadataUrl {
        /// The text.
        url: String,
        /// What is wrong with it.
        why: String,
    },
    /// The metadata service gave no answer, or an unusable one.
    #[error("the metadata service {detail}")]
    Metadata {
        /// The requested URL.
        url: String,
        /// What happened.
        detail: String,
        /// Whether the failure often passes within seconds.
        is_transient: bool,
    },
    /// The metadata service throttles its clients (429), or is being updated (410).
    #[error("the metadata service is busy: it answers {status}")]
    MetadataBusy {
        /// The requested URL.
        url: String,
        /// The HTTP status.
        status: u16,
    },
    /// The Droplet has no address of this kind.
    #[error("this Droplet has no {network} {} address", if *.ipv6 { "IPv6" } else { "IPv4" })]
    NoAddress {
        /// The requested network.
        network: Network,
        /// The requested family.
        ipv6: bool,
    },
    /// Nothing gives the part of the name before the `@` on this cloud.
    #[error("cannot name this node: nothing says what is before the @")]
    NoBasename {
        /// The cloud.
        platform: Platform,
    },
    /// The machine has no address of this kind.
    #[error("this machine has no {wanted}")]
    NoCloudAddress {
        /// `public IPv4 address`.
        wanted: String,
    },
    /// The task of ECS shares the address of its instance.
    #[error("this task has no address of its own")]
    NoTaskAddress,
    /// Droplets have no private IPv6 addresses.
    #[error("a Droplet has no private IPv6 address")]
    PrivateIpv6,
    /// There is no platform, and every node that the topologies list is on another host.
    #[error("cannot name this node: no listed address is this host's")]
    NotListed,
    /// There is no platform, and this host has no address from which it reaches another.
    #[error("cannot name this node: this host has no route to other hosts")]
    NoRoute,
}

impl PlatformError {
    /// Whether it is the error of a host of no known platform.
    pub const fn is_without_platform(&self) -> bool {
        matches!(self, Self::NoPlatform | Self::NotListed | Self::NoRoute)
    }

    /// Whether the command line or the environment is the cause, so that a retry is useless.
    pub const fn is_usage(&self) -> bool {
        matches!(self, Self::BadMetadataUrl { .. } | Self::PrivateIpv6)
    }

    /// Where it happened, in one or two words.
    pub fn place(&self) -> String {
        match self {
            Self::NoPlatform => "environment".to_owned(),
            Self::Kubernetes | Self::NoService => "kubernetes".to_owned(),
            Self::BadName { place, .. } => (*place).to_owned(),
            Self::Missing { platform, .. } | Self::NoBasename { platform } => platform.to_string(),
            Self::NoIp { variable, .. } => (*variable).to_owned(),
            Self::BadMetadataUrl { .. } => "--metadata-url".to_owned(),
            Self::Metadata { url, .. } | Self::MetadataBusy { url, .. } => url.clone(),
            Self::NoAddress { .. } | Self::NoCloudAddress { .. } | Self::NoTaskAddress => {
                "metadata service".to_owned()
            }
            Self::PrivateIpv6 => "--ipv6".to_owned(),
            Self::NotListed | Self::NoRoute => "network".to_owned(),
        }
    }

    /// What to do about it, as one clause in the imperative.
    pub const fn cure(&self) -> &'static str {
        match self {
            Self::NoPlatform => {
                "set RELEASE_NODE=name@host, or give --platform fly, kubernetes or droplet"
            }
            Self::Kubernetes => "set node_basename, RELEASE_NAME or RELEASE_NODE",
            Self::NoService => "set kubernetes_service_name, and serviceName in the StatefulSet",
            Self::BadName { .. } => "write it as name@host, for example app@10.0.0.5",
            Self::Missing { .. } => "set it, or set RELEASE_NODE=name@host",
            Self::NoIp { .. } => "correct it, or set RELEASE_NODE=name@host",
            Self::BadMetadataUrl { .. } => "write it like http://169.254.169.254/metadata/v1",
            Self::NoBasename { .. } => {
                "set node_basename to a name in the topology, or set RELEASE_NAME or RELEASE_NODE"
            }
            Self::NoCloudAddress { .. } => {
                "give the machine that address, choose another, or set RELEASE_NODE=name@host"
            }
            Self::NoTaskAddress => {
                "set networkMode = awsvpc in the task definition, or set RELEASE_NODE=name@host"
            }
            Self::Metadata { .. } => {
                "run this on a machine of that cloud, or set RELEASE_NODE=name@host"
            }
            Self::MetadataBusy { .. } => "try again later, or set RELEASE_NODE=name@host",
            Self::NoAddress {
                network: Network::Private,
                ..
            } => "put the Droplet into a VPC, or use --network public",
            Self::NoAddress { .. } => "enable that address for the Droplet, or choose the other",
            Self::PrivateIpv6 => "add --network public, or leave --ipv6 out",
            Self::NotListed => {
                "start it when the host has its address, add that to the topology, or set RELEASE_NODE=name@host"
            }
            Self::NoRoute => "start it when the network is up, or set RELEASE_NODE=name@host",
        }
    }
}
