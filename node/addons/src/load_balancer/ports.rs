//! Reserves the ports of LoadBalancer Services on a node, so that a Service never hides a program on the host.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, TcpListener, UdpSocket};
use std::os::fd::OwnedFd;

use async_trait::async_trait;
use kube::{Api, Client};
use reconcile::informer::{self, Key};
use reconcile::{Controller, Error, run::until};
use tokio_util::sync::CancellationToken;

use super::{ANNOTATION, Balancer, PortReport, only_load_balancers, over_limit};
use crate::address_settings::SettingsWatch;
use crate::annotations::NodeAnnotations;
use crate::host_ports::{Claimant, HostPorts};
use crate::informer::{Changes, RETRY_INTERVAL, on_demand};
use crate::switches::Switches;

/// The UDP port of the tunnel between nodes, which is opened only when a node on another subnet joins.
const VXLAN_PORT: u16 = 4789;
/// The size of the causes in a report. A port that is left out counts as not reserved too.
const MAX_CAUSE_BYTES: usize = 16 << 10;

/// The agent that holds a socket on each port of the Services. The sockets get no traffic.
pub struct PortHolder {
    /// The node's address.
    pub address: IpAddr,
    /// Its address of the other IP family.
    pub secondary_address: Option<IpAddr>,
    /// The ports of Pintle itself, which it may not have opened yet.
    pub reserved_ports: Vec<u16>,
    /// Receives the report.
    pub annotations: NodeAnnotations,
    /// The holder takes only the ports that these give it, since it shares them with the gateway.
    pub owners: HostPorts,
}

impl PortHolder {
    async fn hold(&self, client: Client) -> Result<(), Error> {
        let owners = &self.owners;
        let changes = Changes::default();
        let extract = |service| Some(Balancer::of(service)).filter(|it| !it.is_foreign);
        let services = changes.watch(
            Api::all(client.clone()),
            only_load_balancers(informer::config()),
            extract,
        );
        let mut held: BTreeMap<String, Vec<OwnedFd>> = BTreeMap::new();
        let mut switches = None;
        let mut settings = None;
        services.synced().await;
        owners.restored().await;
        loop {
            let mut all = services.all();
            let start = || Switches::watch(&changes, &client);
            if let Some(switches) = on_demand(&mut switches, !all.is_empty(), start)
                && !switches.is_enabled("load-balancer").await
            {
                all.clear();
            }
            let start = || SettingsWatch::start(&changes, &client);
            if let Some(settings) = on_demand(&mut settings, !all.is_empty(), start) {
                let pool = settings.current().await.addresses.pool;
                all.retain(|(_, it)| Option::as_ref(it).is_some_and(|it| !it.uses(&pool)));
            }
            let own = all
                .iter()
                .filter_map(|(key, it)| Some((key, Option::as_ref(it)?)));
            let wanted = wanted(own.collect());
            held.retain(|port, _| wanted.contains_key(&**port));
            owners.retain(Claimant::LoadBalancer(""), |port| wanted.contains_key(port));
            let (mut report, mut cause_bytes) = (PortReport::new(), 0);
            for (&port, service) in &wanted {
                let name = service.to_string();
                let (claimant, mut cause) = (Claimant::LoadBalancer(&name), String::new());
                if held.contains_key(port) {
                    owners.confirm(port, claimant);
                } else {
                    match owners.claim(port, claimant, || self.bind_all(port)) {
                        Ok(socket) => drop(held.insert(port.to_owned(), socket)),
                        Err(error) => cause = error.to_string(),
                    }
                }
                cause_bytes += cause.len();
                if cause.is_empty() || cause_bytes <= MAX_CAUSE_BYTES {
                    report.insert(port.to_owned(), cause);
                }
            }
            self.annotations
                .set(ANNOTATION, Some(&report).filter(|it| !it.is_empty()));
            changes
                .wait((held.len() < wanted.len()).then_some(RETRY_INTERVAL))
                .await;
        }
    }

    fn bind_all(&self, port: &str) -> io::Result<Vec<OwnedFd>> {
        let mut sockets = Vec::from_iter(self.bind(self.address, port)?);
        match self
            .secondary_address
            .map_or(Ok(None), |ip| self.bind(ip, port))
        {
            // A lost address of one family does not cost the other its load balancers.
            Err(error) if error.kind() == io::ErrorKind::AddrNotAvailable => {}
            bound => sockets.extend(bound?),
        }
        Ok(sockets)
    }

    /// SCTP ports are not reserved: a socket would load the kernel's module.
    fn bind(&self, ip: IpAddr, port: &str) -> io::Result<Option<OwnedFd>> {
        let (protocol, number) = port.split_once('/').unwrap_or_default();
        let address = (ip, number.parse().map_err(io::Error::other)?);
        Ok(match protocol {
            "TCP" if self.reserved_ports.contains(&address.1) => {
                return Err(io::Error::other("reserved for Pintle"));
            }
            "UDP" if address.1 == VXLAN_PORT => {
                return Err(io::Error::other("reserved for VXLAN"));
            }
            "TCP" => Some(TcpListener::bind(address)?.into()),
            "UDP" => Some(UdpSocket::bind(address)?.into()),
            _ => None,
        })
    }
}

#[async_trait]
impl Controller for PortHolder {
    fn name(&self) -> &'static str {
        "load-balancer-ports"
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        until(&stop, self.hold(client)).await
    }
}

/// The ports to hold, each with the Service that has it, or else the oldest that wants it.
fn wanted<'a>(mut services: Vec<(&'a Key, &'a Balancer)>) -> BTreeMap<&'a str, &'a Key> {
    let over_limit = over_limit(&services);
    services.retain(|it| !over_limit.contains(it.0));
    services.sort_by_key(|(key, it)| (it.addresses.is_empty(), it.created, *key));
    let mut wanted = BTreeMap::new();
    for (key, service) in services {
        for port in &service.ports {
            wanted.entry(port.as_str()).or_insert(key);
        }
    }
    wanted
}
