//! Derives the options for the local node's name from its topologies, so that both ends agree.

use trunkline_proto::Basename;

use super::expected_names::Names;
use crate::naming::Naming;
use crate::platform::{CloudHost, NameOptions, Platform};

/// Combines the `names` of all topologies. `release` is the release's name: if a topology has it as
/// its basename, those of other applications are ignored. On a platform its own topology decides.
pub fn own_name(names: Vec<Names>, release: Option<&Basename>) -> NameOptions {
    let mut names: Vec<_> = names.into_iter().flat_map(Names::each).collect();
    if let Some(release) = release {
        keep_own_application(&mut names, release);
    }

    let of = |platform| of_platform(&names, platform, release);
    let agreed = agreed(&names, release);
    let basename_on = |platform| match of(platform) {
        Some(own) => own.basename,
        None => agreed.cloned().map(Naming::Fixed),
    };
    let droplet = of(Platform::Droplet).unwrap_or_default();
    let pod_basename = basename_on(Platform::Kubernetes).and_then(fixed);

    let mut platforms = Vec::new();
    for platform in names.iter().filter_map(|n| n.platform) {
        if !platforms.contains(&platform) {
            platforms.push(platform);
        }
    }

    // A topology of a platform decides there, also for the address.
    let addresses = names.iter().filter_map(|n| n.own_address.clone());
    let addresses = addresses.filter(|it| platforms.is_empty() || !it.is_service());
    let has_basenames = names.iter().any(|n| fixed_of(n).is_some());
    let clouds = platforms.iter().filter_map(|it| cloud_host(&of(*it)?));

    NameOptions {
        own_addresses: addresses.collect(),
        pod_basename: pod_basename.or_else(|| release.cloned()),
        pod_host: of(Platform::Kubernetes).unwrap_or_default().pod_host,
        network: droplet.network,
        ipv6: droplet.ipv6,
        metadata_url: droplet.metadata_url,
        basename: basename_on(Platform::Droplet),
        // Unless a topology sets one, all machines of a deployment share the name that Fly gives
        // them.
        fly_basename: basename_on(Platform::Fly)
            .and_then(fixed)
            .filter(|_| has_basenames),
        host_basename: agreed
            .or_else(|| release.filter(|_| has_basenames))
            .cloned(),
        clouds: clouds.collect(),
        hosts: names.iter().flat_map(|n| n.hosts.clone()).collect(),
        listed: names.iter().flat_map(|n| n.listed.clone()).collect(),
        ..NameOptions::default()
    }
}

/// Whether only the release's name tells which of the topologies names the node on this platform.
pub fn depends_on_release(names: &[Names], platform: Option<Platform>) -> bool {
    let each: Vec<_> = names.iter().cloned().flat_map(Names::each).collect();
    let basename = |release| own_name(each.clone(), release).basename_on(platform);
    let unknown = basename(None);
    let mut releases = each.iter().filter_map(fixed_of);
    agreed(&each, None).is_none() && releases.any(|release| basename(Some(release)) != unknown)
}

impl NameOptions {
    /// The part before the `@` on this platform, if it is known without requests.
    pub fn basename_on(&self, platform: Option<Platform>) -> Option<Basename> {
        match platform {
            Some(Platform::Fly) => self.fly_basename.clone(),
            Some(Platform::Droplet) => self.basename.clone().and_then(fixed),
            Some(Platform::Kubernetes) => self.pod_basename.clone(),
            Some(cloud) => {
                let host = self.clouds.iter().find(|host| host.platform == cloud);
                let own = host.and_then(|host| host.basename.clone());
                own.map_or_else(|| self.host_basename.clone(), fixed)
            }
            None => self.host_basename.clone(),
        }
    }
}

/// The machines of a topology whose platform is a cloud.
fn cloud_host(names: &Names) -> Option<CloudHost> {
    let platform = names.platform?;
    Platform::CLOUDS.contains(&platform).then(|| CloudHost {
        platform,
        basename: names.basename.clone(),
        network: names.network,
        network_name: names.network_name.clone(),
        ipv6: names.ipv6,
        dns: names.dns,
        metadata_url: names.metadata_url.clone(),
    })
}

/// If a topology has the release's name as its basename, removes the topologies and the listed
/// nodes that have another one.
fn keep_own_application(names: &mut Vec<Names>, release: &Basename) {
    let is_own = |names: &Names| fixed_of(names) == Some(release);
    if !names.iter().any(is_own) {
        return;
    }
    names.retain(|n| is_own(n) || fixed_of(n).is_none());
    for names in names.iter_mut().filter(|n| !is_own(n)) {
        names.listed.retain(|node| node.alive() == release.as_str());
    }
    names.sort_by_key(|n| !is_own(n));
}

/// The topology that names the node on `platform`: the one with the release's name, else one
/// without a basename, else the first. If their basenames differ, the first gets the release's
/// name.
fn of_platform(names: &[Names], platform: Platform, release: Option<&Basename>) -> Option<Names> {
    let all = || names.iter().filter(|n| n.platform == Some(platform));
    let own = all().find(|n| release.is_some() && fixed_of(n) == release);
    if let Some(own) = own.or_else(|| all().find(|n| n.basename.is_none())) {
        return Some(own.clone());
    }
    let mut first = all().next()?.clone();
    if let (Some(release), Some(basename)) = (release, fixed_of(&first))
        && all().filter_map(fixed_of).any(|other| other != basename)
    {
        first.basename = Some(Naming::Fixed(release.clone()));
    }
    Some(first)
}

/// The basename on which all topologies agree that set one. A topology that looks for nodes like
/// ours sets the release's name.
fn agreed<'a>(names: &'a [Names], release: Option<&'a Basename>) -> Option<&'a Basename> {
    let mut said = names.iter().filter_map(|names| match &names.basename {
        None if names.as_own => release,
        _ => fixed_of(names),
    });
    let first = said.next()?;
    said.all(|other| other == first).then_some(first)
}

fn fixed_of(names: &Names) -> Option<&Basename> {
    match &names.basename {
        Some(Naming::Fixed(basename)) => Some(basename),
        _ => None,
    }
}

fn fixed(naming: Naming) -> Option<Basename> {
    match naming {
        Naming::Fixed(basename) => Some(basename),
        _ => None,
    }
}
