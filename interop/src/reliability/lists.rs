//! Which nodes are listed. Every change goes to the agents' source and to the file that the
//! libraries read, in the same moment. Each host has a file and a DNS name of its own, so that the
//! lists can differ.

use std::fs;
use std::time::Duration;

use anyhow::{Result, bail};

use super::machine::{Machine, Role};
use super::mesh::Mesh;
use super::record::Kind;
use crate::digitalocean::{Droplet, Trouble};
use crate::dns::Record;

/// How often all players read the list: the default of libcluster, dns_cluster and Trunkline.
/// `plain_dialling.erl` has the same.
pub(super) const POLLING_INTERVAL: Duration = Duration::from_secs(5);

/// The host of the name server, of Kubernetes or of Postgres.
pub(super) const SERVER_HOST: u8 = 249;

/// The tags of the two clusters.
const PRODUCTION: &str = "web";
const STAGING: &str = "staging";

/// Where the agents discover their peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// A fixed list of hosts.
    Fixed,
    /// The file that the libraries read.
    File,
    /// The stand-in for DigitalOcean's API.
    Api,
    /// A name server.
    Dns,
    /// The Endpoints of a real API server, under libcluster's Role. Only for an application.
    Kubernetes,
    /// A channel of a real server. Only for an application.
    Postgres,
    /// Multicast. Only for an application.
    Gossip,
}

impl Mesh {
    /// Lists these hosts only. The others keep running.
    ///
    /// # Errors
    /// When a list can't be written.
    pub fn list_only(&mut self, listed: impl Fn(u8) -> bool) -> Result<()> {
        let living: Vec<u8> = self.living().collect();
        living
            .into_iter()
            .try_for_each(|n| self.set_listed(n, listed(n)))
    }

    /// From now on the list of each first host lacks the second host, and no list lacks another
    /// listed one. The API ignores this.
    ///
    /// # Errors
    /// When a list can't be written.
    pub fn omit(&mut self, pairs: &[(u8, u8)]) -> Result<()> {
        self.setup.omitted = pairs.to_vec();
        self.publish()
    }

    /// The API has this fault until [`Mesh::heal_api`]. The libraries get an empty list or an
    /// error, as the agents do.
    ///
    /// # Errors
    /// When a list can't be written.
    pub fn trouble_api(&mut self, trouble: Trouble) -> Result<()> {
        self.api.fault(trouble.clone());
        self.trouble = Some(trouble);
        self.publish()
    }

    /// The API can't be reached until [`Mesh::heal_api`].
    ///
    /// # Errors
    /// When `nft` refuses, or a list can't be written.
    pub fn cut_api(&mut self) -> Result<()> {
        self.api.reachable(false)?;
        self.trouble = Some(Trouble::Hang);
        self.publish()
    }

    /// The API answers again.
    ///
    /// # Errors
    /// As [`Mesh::cut_api`].
    pub fn heal_api(&mut self) -> Result<()> {
        self.api.heal();
        self.api.reachable(true)?;
        self.trouble = None;
        self.publish()
    }

    /// The name server answers SERVFAIL until [`Mesh::heal_dns`]. The libraries get an error too.
    ///
    /// # Errors
    /// When the name server does not reload, or a list can't be removed.
    pub fn fail_dns(&mut self) -> Result<()> {
        self.dns_fails = true;
        self.publish()
    }

    /// The name server answers again.
    ///
    /// # Errors
    /// When it does not reload, or a list can't be written.
    pub fn heal_dns(&mut self) -> Result<()> {
        self.dns_fails = false;
        self.publish()
    }

    /// Lists a new host that drops every packet, so that a dial to it lasts until OTP gives up.
    ///
    /// # Errors
    /// When the host can't be made, or a list can't be written.
    pub fn list_dead_host(&mut self, n: u8) -> Result<()> {
        self.prepare(n)?;
        self.blip(n)?;
        self.set_listed(n, true)
    }

    /// Puts a host on the list of its cluster, or takes it off.
    ///
    /// # Errors
    /// When a list can't be written.
    pub fn set_listed(&mut self, n: u8, listed: bool) -> Result<()> {
        self.mark_listed(n, listed);
        self.publish()
    }

    /// As [`Mesh::set_listed`], but the lists change only at the next [`Mesh::publish`].
    pub(super) fn mark_listed(&mut self, n: u8, listed: bool) {
        self.machine_mut(n).listed = listed;
        self.note(n, Kind::Listed(listed && self.machine(n).role.belongs()));
    }

    /// The options of the topology of this host's agent.
    pub(super) fn topology(&self, n: u8) -> Result<String> {
        let machine = self.machine(n);
        let tag = tag(machine);
        Ok(match self.setup.source {
            Source::Fixed => format!("strategy = \"epmd\"\nhosts = {:?}", self.names(machine)),
            Source::File => format!(
                "strategy = \"file\"\npath = {:?}\npolling_interval = \"{}s\"",
                machine.list_file(),
                POLLING_INTERVAL.as_secs()
            ),
            Source::Api => format!(
                "strategy = \"digitalocean\"\ntoken = {{ env = \"DIGITALOCEAN_TOKEN\" }}\ntag_name = \"{tag}\"\n\
                 node_basename = \"app\"\napi_ca_file = {:?}",
                self.lab.dir().join("ca.pem")
            ),
            Source::Dns => format!(
                "strategy = \"dns\"\nquery = {:?}\nnameservers = [\"10.20.0.{SERVER_HOST}\"]",
                query(n)
            ),
            source => bail!("only an application runs under {source:?}"),
        })
    }

    pub(super) fn publish(&mut self) -> Result<()> {
        let droplet = |it: &Machine| {
            let name = format!("{}-{}", tag(it), it.n);
            let tags = Vec::from_iter(it.listed.then(|| tag(it)));
            Droplet::of(&it.host, &name).tagged(&tags)
        };
        // An unlisted host has only lost its tag while its node lives. After that it is deleted.
        let existing = self.machines.values().filter(|it| it.listed || it.lives());
        self.api.set(existing.map(droplet).collect());
        if let Some(cluster) = self.kubernetes() {
            cluster.set_endpoints(self.listed().map(|it| &it.host))?;
        }
        let records = self.machines.values().flat_map(|reader| {
            let name = query(reader.n);
            let listed = self.listed_for(reader);
            listed.map(move |it| Record::address(name.clone(), it.host.private()))
        });
        let records = records.collect();
        match &mut self.name_server {
            Some(server) if self.dns_fails => server.fail("internal")?,
            Some(server) => server.serve("internal", records)?,
            None => {}
        }
        let mut readers = self.machines.values();
        readers.try_for_each(|reader| self.write_list(reader))
    }

    fn write_list(&self, reader: &Machine) -> Result<()> {
        let file = reader.list_file();
        let text = match self.trouble {
            None if !self.dns_fails => self.names(reader).join("\n"),
            Some(Trouble::Empty) => String::new(),
            _ if file.exists() => return Ok(fs::remove_file(file)?),
            _ => return Ok(()),
        };
        // Readers must never see a partly written file.
        let new = file.with_extension("new");
        fs::write(&new, text)?;
        Ok(fs::rename(new, file)?)
    }

    fn names(&self, reader: &Machine) -> Vec<String> {
        self.listed_for(reader).map(|it| it.name.clone()).collect()
    }

    fn listed_for(&self, reader: &Machine) -> impl Iterator<Item = &Machine> {
        let omitted = |it: &Machine| self.setup.omitted.contains(&(reader.n, it.n));
        self.listed()
            .filter(move |it| tag(it) == tag(reader) && !omitted(it))
    }

    fn listed(&self) -> impl Iterator<Item = &Machine> {
        self.machines.values().filter(|machine| machine.listed)
    }
}

/// The DNS name of this host's list.
pub(super) fn query(n: u8) -> String {
    format!("list-{n}.internal")
}

fn tag(machine: &Machine) -> &'static str {
    match machine.role {
        Role::Staging => STAGING,
        _ => PRODUCTION,
    }
}
