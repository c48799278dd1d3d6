//! The sources of an application: their servers, their topologies as libcluster's users write
//! them, and their outages.

use std::fs;

use anyhow::{Result, bail};

use super::lists::{SERVER_HOST, Source, query};
use super::machine::Machine;
use super::mesh::Mesh;
use crate::digitalocean::Trouble;
use crate::netns::{Host, Lab};
use crate::process::Process;
use crate::{kubernetes, postgres};

/// Kubernetes or Postgres, on a host of its own.
#[derive(Debug)]
pub(super) struct Server {
    kubernetes: Option<kubernetes::Cluster>,
    _postgres: Option<Process>,
    host: Host,
}

impl Server {
    /// `None` for the other sources.
    pub(super) fn start(source: Source, lab: &Lab) -> Result<Option<Self>> {
        if !matches!(source, Source::Kubernetes | Source::Postgres) {
            return Ok(None);
        }
        let host = lab.host(SERVER_HOST)?;
        let (kubernetes, _postgres) = if source == Source::Kubernetes {
            let cluster = kubernetes::Cluster::start(host.clone(), "token")?;
            cluster.allow_as_libcluster()?;
            (Some(cluster), None)
        } else {
            (None, Some(postgres::serve(lab, &host)?))
        };
        Ok(Some(Self {
            kubernetes,
            _postgres,
            host,
        }))
    }
}

impl Mesh {
    pub(super) fn kubernetes(&self) -> Option<&kubernetes::Cluster> {
        self.server.as_ref()?.kubernetes.as_ref()
    }

    /// Gives a new host what it needs to reach the source.
    pub(super) fn provision(&self, machine: &mut Machine) -> Result<()> {
        let host = &machine.host;
        if let Some(server) = self.name_server.as_ref().filter(|_| self.setup.application) {
            host.resolve_with(&[server.host().private().into()], &[])?;
        }
        if self.setup.source == Source::Gossip {
            host.route_multicast()?;
        }
        if let Some(cluster) = self.kubernetes() {
            machine.variables = cluster.mount_account(host)?;
            // libcluster appends the domain to any master that doesn't end with it. The server's
            // certificate lacks the name that it would check.
            if self.setup.player.is_library() {
                machine.variables.push(("CLUSTER_DOMAIN", ":6443".into()));
                fs::remove_file(
                    host.dir()
                        .join("run/secrets/kubernetes.io/serviceaccount/ca.crt"),
                )?;
            }
        }
        Ok(())
    }

    /// The argument `Source` of `small_app:start/3` on this host, or that of a Rust service.
    pub(super) fn application_source(&self, n: u8) -> Result<String> {
        let (is_rust, ca) = (self.setup.service.is_some(), self.lab.dir().join("ca.pem"));
        let (strategy, config) = match self.setup.source {
            Source::Dns if is_rust => return Ok(query(n)),
            Source::Api if is_rust => return Ok(ca.display().to_string()),
            Source::Dns => return Ok(format!("{:?}", query(n))),
            Source::File => bail!("libcluster reads no file of nodes"),
            // A node keeps the list of its boot.
            Source::Fixed => {
                let hosts = self.machines.values().filter(|it| it.listed || it.n == n);
                let hosts = Vec::from_iter(hosts.map(|it| format!("'{}'", it.name)));
                (
                    "Cluster.Strategy.Epmd",
                    format!("{{hosts, [{}]}}", hosts.join(", ")),
                )
            }
            Source::Api => {
                let token = self.api.token();
                let config = format!(
                    r#"{{token, <<{token:?}>>}}, {{tag_name, <<"web">>}}, {{node_basename, <<"app">>}},
                       {{health_check, {{tcp, [{{port, 80}}]}}}}, {{api_ca_file, <<{ca:?}>>}}"#
                );
                ("Cluster.Strategy.Droplet", config)
            }
            Source::Kubernetes => {
                let mut config = String::from(
                    r#"{kubernetes_selector, <<"app=web">>}, {kubernetes_node_basename, <<"app">>}"#,
                );
                if self.setup.player.is_library() {
                    config +=
                        &format!(r#", {{kubernetes_master, <<"10.20.0.{SERVER_HOST}:6443">>}}"#);
                }
                ("Cluster.Strategy.Kubernetes", config)
            }
            Source::Postgres => (
                "LibclusterPostgres.Strategy",
                format!(
                    r#"{{hostname, <<"10.20.0.{SERVER_HOST}">>}}, {{channel_name, <<"app">>}}"#
                ),
            ),
            Source::Gossip => ("Cluster.Strategy.Gossip", String::new()),
        };
        Ok(format!("{{'Elixir.{strategy}', [{config}]}}"))
    }

    /// The API answers 500, a server resets its connections, or the network carries no multicast.
    pub(super) fn begin_outage(&mut self) -> Result<()> {
        match (&self.server, self.setup.source) {
            (Some(it), _) => it
                .host
                .firewall(&["iifname eth0 ip protocol tcp reject with tcp reset"]),
            (_, Source::Api) => self.trouble_api(Trouble::Status(500)),
            (_, Source::Gossip) => self.machines.values().try_for_each(|it| {
                it.host.firewall(&[&format!(
                    "ip saddr != {} ip daddr 224.0.0.0/4 drop",
                    it.address
                )])
            }),
            (_, source) => bail!("{source:?} has no outage"),
        }
    }

    pub(super) fn end_outage(&mut self) -> Result<()> {
        match (&self.server, self.setup.source) {
            (Some(it), _) => it.host.open_firewall(),
            (_, Source::Api) => self.heal_api(),
            _ => self.repair(),
        }
    }
}
