//! The owners of a node's ports: the gateway, LoadBalancer Services, or a program on the host.
//!
//! A port stays with its owner while that restarts. The add-ons' reports in the Node's annotations are the record, so it
//! outlasts the process and the machine's boot.

pub mod sockets;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use k8s_openapi::api::core::v1::Node;
use kube::{Api, Client};
use parking_lot::Mutex;
use reconcile::client::REQUEST_TIMEOUT;
use reconcile::{FailureLog, call};
use tokio::sync::watch;

use crate::informer::RETRY_INTERVAL;
use crate::nodes::NodeInfo;

/// The Node annotation with the report on the ports of LoadBalancer Services.
pub(crate) const LOAD_BALANCER_ANNOTATION: &str = "pintle.io/load-balancer-ports";
/// The Node annotation in which the gateway reports, for each port, why it could not open it; empty if it has.
pub const GATEWAY_ANNOTATION: &str = "pintle.io/gateway-ports";
/// How long a port stays a program's after it was last seen in use.
const GRACE_PERIOD: Duration = Duration::from_secs(30);
const IN_USE: &str = "Address already in use";

/// The owners of ports, which are named like `TCP/80`. Clones share them. The default has no record to wait for.
#[derive(Clone, Default)]
pub struct HostPorts {
    owners: Arc<Mutex<BTreeMap<String, Owner>>>,
    is_restoring: watch::Sender<bool>,
}

/// An add-on that opens ports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Claimant<'a> {
    /// For Ingresses and Gateways.
    Gateway,
    /// For the LoadBalancer Service of this name.
    LoadBalancer(&'a str),
}

#[derive(Debug)]
enum Owner {
    Gateway,
    /// The Service's name is empty until it has claimed the port again after a restart.
    LoadBalancer(String),
    Program {
        cause: String,
        until: Instant,
    },
}

impl HostPorts {
    /// Owners that [`Self::restore`] has yet to read.
    #[must_use]
    pub fn recorded() -> Self {
        Self {
            owners: Arc::default(),
            is_restoring: watch::Sender::new(true),
        }
    }

    /// Reads the record of the last run. Only if `has_gateway` will a gateway claim or release its ports.
    pub async fn restore(&self, client: Client, node: &str, has_gateway: bool) {
        let (api, failures) = (Api::<Node>::all(client), FailureLog::default());
        let found = loop {
            match call::within(REQUEST_TIMEOUT, api.get_opt(node)).await {
                Ok(found) => break found,
                Err(error) => {
                    failures.transient("read the owners of the ports of Node", node, error)
                }
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        };
        self.load(&found.map(NodeInfo::of).unwrap_or_default(), has_gateway);
    }

    /// Completes when ports may be claimed, and reports may be replaced.
    pub async fn restored(&self) {
        _ = self.is_restoring.subscribe().wait_for(|it| !it).await;
    }

    /// Opens a port with `bind`, unless it is another's. The error names the owner.
    pub fn claim<T>(
        &self,
        port: &str,
        claimant: Claimant<'_>,
        bind: impl FnOnce() -> io::Result<T>,
    ) -> io::Result<T> {
        let in_use = |cause| Err(io::Error::new(io::ErrorKind::AddrInUse, cause));
        let mut owners = self.owners.lock();
        let (now, mut program) = (Instant::now(), None);
        match owners.get(port) {
            Some(Owner::Program { cause, until }) => {
                program = (*until > now).then(|| cause.clone())
            }
            Some(Owner::Gateway) if claimant != Claimant::Gateway => {
                return in_use(format!(
                    "{IN_USE} by the built-in gateway, for an Ingress or a Gateway"
                ));
            }
            Some(Owner::LoadBalancer(name)) if claimant == Claimant::Gateway => {
                return in_use(
                    format!("{IN_USE} by LoadBalancer Service {name}")
                        .trim_end()
                        .to_owned(),
                );
            }
            _ => {}
        }
        match (bind(), program) {
            (Ok(_closed_again), Some(cause)) => in_use(cause),
            (Ok(socket), None) => {
                owners.insert(port.to_owned(), claimant.into());
                Ok(socket)
            }
            (Err(error), known) if error.kind() == io::ErrorKind::AddrInUse => {
                let cause = known.unwrap_or_else(|| used_by_program(port));
                owners.insert(port.to_owned(), Owner::program(cause.clone()));
                in_use(cause)
            }
            (Err(error), _) => Err(error),
        }
    }

    /// Records the owner of a port that it has open.
    pub fn confirm(&self, port: &str, claimant: Claimant<'_>) {
        self.owners.lock().insert(port.to_owned(), claimant.into());
    }

    /// Releases the ports of an add-on that it has no use for. It must have closed them.
    pub fn retain(&self, claimant: Claimant<'_>, is_wanted: impl Fn(&str) -> bool) {
        let now = Instant::now();
        self.owners
            .lock()
            .retain(|port, owner| match (owner, claimant) {
                (Owner::Gateway, Claimant::Gateway)
                | (Owner::LoadBalancer(_), Claimant::LoadBalancer(_)) => is_wanted(port),
                (Owner::Program { until, .. }, _) => *until > now,
                _ => true,
            });
    }

    fn load(&self, node: &NodeInfo, has_gateway: bool) {
        let report = |key| {
            node.report::<BTreeMap<String, String>>(key)
                .unwrap_or_default()
        };
        let balancers = report(LOAD_BALANCER_ANNOTATION).into_iter();
        let balancers = balancers.map(|(port, cause)| (port, cause, Claimant::LoadBalancer("")));
        let gateway = report(GATEWAY_ANNOTATION)
            .into_iter()
            .filter(|_| has_gateway);
        let gateway =
            gateway.map(|(port, cause)| (format!("TCP/{port}"), cause, Claimant::Gateway));
        let mut owners = self.owners.lock();
        for (port, cause, claimant) in balancers.chain(gateway) {
            if cause.is_empty() {
                owners.insert(port, claimant.into());
            } else if cause.starts_with(IN_USE) {
                owners.entry(port).or_insert(Owner::program(cause));
            }
        }
        self.is_restoring.send_replace(false);
    }
}

impl Owner {
    fn program(cause: String) -> Self {
        let until = Instant::now() + GRACE_PERIOD;
        Self::Program { cause, until }
    }
}

impl From<Claimant<'_>> for Owner {
    fn from(claimant: Claimant<'_>) -> Self {
        match claimant {
            Claimant::Gateway => Self::Gateway,
            Claimant::LoadBalancer(name) => Self::LoadBalancer(name.to_owned()),
        }
    }
}

fn used_by_program(port: &str) -> String {
    let (protocol, number) = port.split_once('/').unwrap_or_default();
    let bound = match protocol {
        "UDP" => sockets::udp(),
        _ => sockets::listeners(),
    };
    let found = number
        .parse()
        .ok()
        .and_then(|it| sockets::program(it, &bound));
    let name = found.map_or("a program".to_owned(), |(_, name)| {
        format!("the program {name}")
    });
    let seconds = GRACE_PERIOD.as_secs();
    format!("{IN_USE} by {name}, which keeps it until it has been free for {seconds} s")
}
