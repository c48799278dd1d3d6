//! Simulated port mappers.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::{BoxFuture, FutureExt as _};
use trunkline_discovery::port_mapper::{MapperFailure, PortMapper, Registered};
use trunkline_proto::NodeName;

/// The behaviour of the mapper at one address. Other hosts refuse connections.
#[derive(Clone, Debug)]
pub enum Mapper {
    /// These names with their ports. A leading `-` marks a hidden node and is removed. A node whose
    /// name begins with `tls` never answers a greeting.
    Lists(Vec<(String, u16)>),
    Refuses,
    Silent,
    /// Never answers, so that the caller must time out.
    Hangs,
    Babbles,
}

/// All hosts. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Hosts {
    mappers: Arc<Mutex<BTreeMap<IpAddr, Mapper>>>,
    asked: Arc<Mutex<Vec<String>>>,
    round_trip: Arc<Mutex<Duration>>,
}

impl Hosts {
    pub fn set(&self, ip: &str, mapper: Mapper) {
        self.mappers
            .lock()
            .unwrap()
            .insert(ip.parse().unwrap(), mapper);
    }

    pub fn list(&self, ip: &str, names: &[&str]) {
        let ports = (9000..).zip(names);
        let names = ports.map(|(port, name)| ((*name).to_owned(), port));
        self.set(ip, Mapper::Lists(names.collect()));
    }

    /// The requests since the last call: `IP` for the names, `IP/NAME` for a greeting.
    pub fn asked(&self) -> Vec<String> {
        std::mem::take(&mut self.asked.lock().unwrap())
    }

    /// From now on each request takes two of these round trips.
    pub fn set_round_trip(&self, round_trip: Duration) {
        *self.round_trip.lock().unwrap() = round_trip;
    }

    fn travel(&self) -> impl Future<Output = ()> + use<> {
        let time = *self.round_trip.lock().unwrap() * 2;
        async move {
            if !time.is_zero() {
                tokio::time::sleep(time).await;
            }
        }
    }

    fn at(&self, ip: IpAddr) -> Mapper {
        let mappers = self.mappers.lock().unwrap();
        mappers.get(&ip).cloned().unwrap_or(Mapper::Refuses)
    }
}

impl PortMapper for Hosts {
    fn names(
        &self,
        ip: IpAddr,
        port: u16,
    ) -> BoxFuture<'static, Result<Vec<Registered>, MapperFailure>> {
        self.asked.lock().unwrap().push(ip.to_string());
        let (mapper, travel) = (self.at(ip), self.travel());
        async move {
            travel.await;
            match mapper {
                Mapper::Lists(names) => Ok(names
                    .into_iter()
                    .map(|(alive, port)| Registered {
                        alive: alive.trim_start_matches('-').into(),
                        port,
                    })
                    .collect()),
                Mapper::Refuses => Err(MapperFailure::Refused(port)),
                Mapper::Silent => Err(MapperFailure::Silent(port)),
                Mapper::Hangs => std::future::pending().await,
                Mapper::Babbles => Err(MapperFailure::NotEpmd {
                    port,
                    why: "a line makes no sense".into(),
                }),
            }
        }
        .boxed()
    }

    fn is_hidden(
        &self,
        _: &NodeName,
        node: &NodeName,
        ip: IpAddr,
        _: u16,
    ) -> BoxFuture<'static, Option<bool>> {
        let alive = node.alive();
        self.asked.lock().unwrap().push(format!("{ip}/{alive}"));
        let hidden = match self.at(ip) {
            Mapper::Lists(names) => Some(!names.iter().any(|(name, _)| name == alive)),
            _ => None,
        };
        if alive.starts_with("tls") {
            return std::future::pending().boxed();
        }
        self.travel().map(move |()| hidden).boxed()
    }
}
