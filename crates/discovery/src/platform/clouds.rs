//! Names the nodes on machines of clouds that only a topology or a flag names. On every other
//! machine nothing is sent to a metadata service.

use std::net::IpAddr;

use reqwest::Method;
use reqwest::header::HeaderValue;
use serde_json::Value;
use trunkline_proto::NodeName;

use super::metadata::{Said, Service};
use super::{Env, NameOptions, Network, Platform, PlatformError, TASK};
use crate::naming::Naming;
use crate::yaml;

/// How the topology of a cloud names the nodes on its machines.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct CloudHost {
    /// The cloud.
    pub platform: Platform,
    /// The part before the `@`. By default that of the other topologies, or the release's name.
    pub basename: Option<Naming>,
    /// The network whose address is in the name.
    pub network: Network,
    /// The name of that network, if the machine is in several private ones.
    pub network_name: Option<String>,
    /// Whether that is an IPv6 address.
    pub ipv6: bool,
    /// GCE: whether the machine's name in the internal DNS takes the place of its address.
    pub dns: bool,
    /// Where the metadata service answers. By default where the cloud has it. If set, this machine
    /// is taken for one of that cloud.
    pub metadata_url: Option<String>,
}

impl CloudHost {
    /// A machine that has its private IPv4 address in its name.
    pub const fn new(platform: Platform) -> Self {
        Self {
            platform,
            basename: None,
            network: Network::Private,
            network_name: None,
            ipv6: false,
            dns: false,
            metadata_url: None,
        }
    }

    /// `private IPv4 address in the network "web"`, for errors.
    fn wanted(&self) -> String {
        let family = if self.ipv6 { "IPv6" } else { "IPv4" };
        let name = self.network_name.as_ref();
        let name = name.map_or_else(String::new, |name| format!(" in the network {name:?}"));
        format!("{} {family} address{name}", self.network)
    }
}

/// The first cloud in `hosts` that this machine belongs to.
pub(super) fn here(hosts: &[CloudHost], env: &Env) -> Option<Platform> {
    let is_here = |host: &&CloudHost| host.metadata_url.is_some() || is_of(host.platform, env);
    hosts.iter().find(is_here).map(|host| host.platform)
}

/// Whether this machine says that it belongs to `cloud`.
fn is_of(cloud: Platform, env: &Env) -> bool {
    match cloud {
        // The same text on every virtual machine of Azure.
        Platform::Azure => {
            env.firmware_says("chassis_asset_tag", "7783-7084-3265-9085-8269-3286-77")
        }
        Platform::Ec2 => {
            // Instances on Xen (t2, m4) name it as the vendor, with a version like `4.11.amazon`.
            let version = env.firmware("bios_version").unwrap_or_default();
            env.firmware_says("sys_vendor", "Amazon EC2") || version.trim().ends_with(".amazon")
        }
        Platform::Ecs => env.get(TASK).is_some(),
        // Google's own client accepts both names.
        Platform::Gce => ["Google Compute Engine", "Google"]
            .iter()
            .any(|name| env.firmware_says("product_name", name)),
        Platform::Hetzner => env.firmware_says("sys_vendor", "Hetzner"),
        _ => false,
    }
}

/// `basename@address`, as the topology of `cloud` names this machine's node.
pub(super) async fn node_name(
    cloud: Platform,
    options: &NameOptions,
    env: &Env,
) -> Result<NodeName, PlatformError> {
    let default = CloudHost::new(cloud);
    let host = options.clouds.iter().find(|host| host.platform == cloud);
    let host = host.unwrap_or(&default);
    let release = || env.text("RELEASE_NAME")?.parse().ok();
    let basename = match &host.basename {
        Some(Naming::Fixed(basename)) => Some(basename.clone()),
        // The other nodes would look for another name.
        Some(Naming::Template(_)) => None,
        Some(Naming::Learn) | None => options.host_basename.clone().or_else(release),
    };
    let basename = basename.ok_or(PlatformError::NoBasename { platform: cloud })?;
    if host.dns {
        let name = gce_host_name(&gce_metadata(host.metadata_url.as_deref())?).await?;
        let node = format!("{basename}@{name}");
        return node.parse().map_err(|why| PlatformError::BadName {
            place: "metadata service",
            value: node,
            why,
        });
    }
    Ok(NodeName::from_ip(&basename, address(host, env).await?))
}

/// The machine's address that `host` describes, from the metadata service.
async fn address(host: &CloudHost, env: &Env) -> Result<IpAddr, PlatformError> {
    let service = service(host, env)?;
    let ask = || async {
        match host.platform {
            Platform::Azure => azure(&service, host).await,
            Platform::Ec2 => ec2(service.clone(), host).await,
            Platform::Ecs => ecs(&service).await,
            Platform::Gce => gce(&service, host).await,
            _ => hetzner(&service, host).await,
        }
    };
    let found = service.in_time(ask).await?;
    found.ok_or_else(|| match host.platform {
        Platform::Ecs => PlatformError::NoTaskAddress,
        _ => PlatformError::NoCloudAddress {
            wanted: host.wanted(),
        },
    })
}

/// The metadata service of the host's cloud.
fn service(host: &CloudHost, env: &Env) -> Result<Service, PlatformError> {
    let url = host.metadata_url.as_deref();
    match host.platform {
        Platform::Azure => azure_metadata(url),
        Platform::Ec2 => Service::new(url.unwrap_or(&format!("{}/latest", ec2_metadata(env)))),
        Platform::Ecs => Service::new(url.or_else(|| env.text(TASK)).unwrap_or_default()),
        Platform::Gce => gce_metadata(url),
        Platform::Hetzner => Service::new(url.unwrap_or(HETZNER)),
        _ => Err(PlatformError::NoPlatform),
    }
}

const HETZNER: &str = "http://169.254.169.254/hetzner/v1/metadata";

/// The default address of EC2's metadata service, for the node's name and for the credentials.
pub(crate) fn ec2_metadata(env: &Env) -> &'static str {
    match env.text("AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE") {
        Some(mode) if mode.eq_ignore_ascii_case("ipv6") => "http://[fd00:ec2::254]",
        _ => "http://169.254.169.254",
    }
}

/// The metadata service of Azure.
pub(crate) fn azure_metadata(url: Option<&str>) -> Result<Service, PlatformError> {
    let service = Service::new(url.unwrap_or("http://169.254.169.254/metadata"))?;
    Ok(service.with_header("metadata", HeaderValue::from_static("true")))
}

/// The metadata service of Google Compute Engine.
pub(crate) fn gce_metadata(url: Option<&str>) -> Result<Service, PlatformError> {
    let service = Service::new(url.unwrap_or("http://169.254.169.254/computeMetadata/v1"))?;
    Ok(service.with_header("metadata-flavor", HeaderValue::from_static("Google")))
}

/// The name of this machine in the internal DNS.
async fn gce_host_name(service: &Service) -> Result<String, PlatformError> {
    let ask = || async {
        tokio::try_join!(
            service.required("instance/name"),
            service.required("instance/zone"),
            service.required("project/project-id")
        )
    };
    let (name, zone, project) = service.in_time(ask).await?;
    Ok(zonal_name(&name, &zone, &project))
}

/// The zonal name of a machine in the internal DNS. `zone` may be a path or a URL that ends with
/// the zone. The id `example.com:shop` of an old project becomes `shop.example.com`.
pub(crate) fn zonal_name(name: &str, zone: &str, project: &str) -> String {
    let zone = zone.rsplit('/').next().unwrap_or_default();
    let project = match project.split_once(':') {
        Some((domain, id)) => format!("{id}.{domain}"),
        None => project.to_owned(),
    };
    format!("{name}.{zone}.c.{project}.internal")
}

/// The first address of the first network interface. IPv6 addresses are private.
async fn azure(service: &Service, host: &CloudHost) -> Result<Option<IpAddr>, PlatformError> {
    let path = match (host.network, host.ipv6) {
        (Network::Private, false) => "ipv4/ipAddress/0/privateIpAddress",
        (Network::Public, false) => "ipv4/ipAddress/0/publicIpAddress",
        (Network::Private, true) => "ipv6/ipAddress/0/privateIpAddress",
        (Network::Public, true) => return Ok(None),
    };
    let version = "api-version=2021-02-01&format=text";
    let path = format!("instance/network/interface/0/{path}?{version}");
    service.address(&path).await
}

/// The address of the first network interface, from version 2 of the service, which asks for a
/// token.
async fn ec2(service: Service, host: &CloudHost) -> Result<Option<IpAddr>, PlatformError> {
    let ttl = HeaderValue::from_static("60");
    let asking = service
        .clone()
        .with_header("x-aws-ec2-metadata-token-ttl-seconds", ttl);
    let token = match asking.send(Method::PUT, "api/token").await? {
        Said::Text(token) => HeaderValue::from_str(&token).ok(),
        Said::Nothing => None,
    };
    let token = token.ok_or_else(|| service.failed("api/token", "gives no token".into()))?;
    let path = match (host.network, host.ipv6) {
        (_, true) => "meta-data/ipv6",
        (Network::Private, false) => "meta-data/local-ipv4",
        (Network::Public, false) => "meta-data/public-ipv4",
    };
    let service = service.with_header("x-aws-ec2-metadata-token", token);
    service.address(path).await
}

/// The address of this container in the network mode awsvpc. In others its peers can't reach it.
async fn ecs(service: &Service) -> Result<Option<IpAddr>, PlatformError> {
    let text = service.required("").await?;
    let container: Value = serde_json::from_str(&text).map_err(|_| service.nonsense("", &text))?;
    let mut networks = list(&container["Networks"]);
    let own = networks.find(|network| network["NetworkMode"] == "awsvpc");
    let first = |kind| own?[kind].get(0)?.as_str()?.parse().ok();
    Ok(first("IPv4Addresses").or_else(|| first("IPv6Addresses")))
}

/// The address of the first network interface. It has one kind of IPv6 addresses, that of its
/// subnet.
async fn gce(service: &Service, host: &CloudHost) -> Result<Option<IpAddr>, PlatformError> {
    let path = match (host.network, host.ipv6) {
        (_, true) => "ipv6s",
        (Network::Private, false) => "ip",
        (Network::Public, false) => "access-configs/0/external-ip",
    };
    let path = format!("instance/network-interfaces/0/{path}");
    service.address(&path).await
}

/// Private networks have IPv4 addresses only. The public IPv6 address is only in the settings of
/// the network interfaces.
async fn hetzner(service: &Service, host: &CloudHost) -> Result<Option<IpAddr>, PlatformError> {
    let read = async |path: &str| {
        let text = service.required(path).await?;
        yaml::read(&text).map_err(|why| service.failed(path, format!("answers no YAML: {why}")))
    };
    let ip = |text: &Value| text.as_str()?.split('/').next()?.parse::<IpAddr>().ok();
    match (host.network, host.ipv6) {
        (Network::Public, false) => service.address("public-ipv4").await,
        (Network::Public, true) => {
            let interfaces = read("").await?["network-config"]["config"].take();
            let subnets = list(&interfaces).flat_map(|interface| list(&interface["subnets"]));
            let mut addresses = subnets.filter_map(|subnet| ip(&subnet["address"]));
            Ok(addresses.find(IpAddr::is_ipv6))
        }
        (Network::Private, true) => Ok(None),
        (Network::Private, false) => {
            let networks = read("private-networks").await?;
            let name = host.network_name.as_deref();
            let mut wanted = list(&networks)
                .filter(|network| name.is_none_or(|name| network["network_name"] == name));
            Ok(wanted.find_map(|network| ip(&network["ip"])))
        }
    }
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Nothing is sent.
    #[test]
    fn name_on_ec2_follows_the_endpoint_mode() {
        for (mode, url) in [
            ("IPv6", "http://[fd00:ec2::254]/latest"),
            ("IPv4", "http://169.254.169.254/latest"),
        ] {
            let env = Env::from_iter([("AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE", mode)]);
            let service = service(&CloudHost::new(Platform::Ec2), &env).unwrap();
            let error = format!("{:?}", service.failed("", String::new()));
            assert!(error.contains(url), "{error}");
        }
    }
}
