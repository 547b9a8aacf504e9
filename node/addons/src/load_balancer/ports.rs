//! Reserves the ports of LoadBalancer Services on a node, so that a Service never hides a program on the host.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, TcpListener, UdpSocket};
use std::os::fd::OwnedFd;

use async_trait::async_trait;
use kube::{Api, Client};
use reconcile::{Controller, Error, informer, run::until};
use tokio_util::sync::CancellationToken;

use super::{ANNOTATION, Balancer, PortReport, only_load_balancers};
use crate::annotations::NodeAnnotations;
use crate::informer::{Changes, RETRY_INTERVAL, on_demand};
use crate::switches::Switches;

/// The agent that holds a socket on each port of the Services. The sockets get no traffic.
pub struct PortHolder {
    /// The node's address.
    pub address: IpAddr,
    /// The ports of Pintle itself, which it may not have opened yet.
    pub reserved_ports: Vec<u16>,
    /// Receives the report.
    pub annotations: NodeAnnotations,
}

impl PortHolder {
    async fn hold(&self, client: Client) -> Result<(), Error> {
        let changes = Changes::default();
        let extract = |service| {
            Some(Balancer::of(service))
                .filter(|it| !it.is_foreign)
                .map(|it| it.ports)
        };
        let services = changes.watch(
            Api::all(client.clone()),
            only_load_balancers(informer::config()),
            extract,
        );
        let mut held: BTreeMap<String, Option<OwnedFd>> = BTreeMap::new();
        let mut switches = None;
        services.synced().await;
        loop {
            let mut all = services.all();
            let start = || Switches::watch(&changes, &client);
            if let Some(switches) = on_demand(&mut switches, !all.is_empty(), start)
                && !switches.is_enabled("load-balancer").await
            {
                all.clear();
            }
            let wanted: BTreeSet<&String> =
                all.iter().flat_map(|it| it.1.iter().flatten()).collect();
            held.retain(|port, _| wanted.contains(port));
            let mut report = PortReport::new();
            for port in wanted {
                let mut failure = String::new();
                if !held.contains_key(port) {
                    match self.bind(port) {
                        Ok(socket) => drop(held.insert(port.clone(), socket)),
                        Err(error) => failure = error.to_string(),
                    }
                }
                report.insert(port.clone(), failure);
            }
            self.annotations
                .set(ANNOTATION, Some(&report).filter(|it| !it.is_empty()));
            changes
                .wait((held.len() < report.len()).then_some(RETRY_INTERVAL))
                .await;
        }
    }

    /// SCTP ports are not reserved: a socket would load the kernel's module.
    fn bind(&self, port: &str) -> io::Result<Option<OwnedFd>> {
        let (protocol, number) = port.split_once('/').unwrap_or_default();
        let address = (self.address, number.parse().map_err(io::Error::other)?);
        Ok(match protocol {
            "TCP" if self.reserved_ports.contains(&address.1) => {
                return Err(io::Error::other("reserved for Pintle"));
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
