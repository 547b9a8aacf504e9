//! Which ports of the node Services had first, and which pods had first as host ports.
//!
//! The rules of Services come before those of host ports, so a Service gets none for a port that is a pod's. A file
//! keeps the order across a reboot, after which Services return before pods.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use super::host::{GRACE_PERIOD, Listener};
use crate::netlink::blocking;

/// How long a pod has to return after a start.
const START_GRACE_PERIOD: Duration = Duration::from_secs(120);

/// A protocol and a port.
pub(super) type PortId = (u8, u16);

/// Where the host ports of the node's pods are found.
#[derive(Clone)]
pub struct HostPortSource {
    /// Returns their protocol numbers and addresses. It may block.
    pub list: Arc<dyn Fn() -> Vec<(u8, SocketAddr)> + Send + Sync>,
    /// The file in which their order is kept.
    pub record: PathBuf,
}

#[derive(Default)]
pub(super) struct Owners {
    /// The ports that Services had first.
    services: BTreeSet<PortId>,
    /// All host ports, and until when each counts.
    pods: BTreeMap<Listener, Instant>,
    /// What the file has; `None` until it is read.
    recorded: Option<Record>,
}

#[derive(Default, PartialEq, Serialize, Deserialize)]
struct Record {
    services: BTreeSet<PortId>,
    pods: Vec<Listener>,
}

impl Owners {
    /// `wanted` are the ports that Services ask for on this node.
    pub(super) async fn refresh(
        &mut self,
        source: &HostPortSource,
        wanted: &BTreeSet<PortId>,
    ) -> io::Result<()> {
        let (path, list, now) = (source.record.clone(), source.list.clone(), Instant::now());
        if self.recorded.is_none() {
            let path = path.clone();
            let bytes = blocking(move || std::fs::read(path))
                .await
                .unwrap_or_default();
            let record: Record = serde_json::from_slice(&bytes).unwrap_or_default();
            self.services.clone_from(&record.services);
            self.pods
                .extend(record.pods.iter().map(|it| (*it, now + START_GRACE_PERIOD)));
            self.recorded = Some(record);
        }
        self.observe(blocking(move || list()).await, wanted, now);
        let record = Record {
            services: self.services.clone(),
            pods: self.pods.keys().copied().collect(),
        };
        if self.recorded.as_ref() != Some(&record) {
            let bytes = serde_json::to_vec(&record)?;
            blocking(move || osutil::fs::write_private(&path, &bytes)).await?;
            self.recorded = Some(record);
        }
        Ok(())
    }

    pub(super) fn observe(
        &mut self,
        host_ports: Vec<Listener>,
        wanted: &BTreeSet<PortId>,
        now: Instant,
    ) {
        self.pods.retain(|_, until| *until > now);
        // No Service is reached at a loopback address.
        let host_ports = host_ports.into_iter().filter(|it| !it.1.ip().is_loopback());
        self.pods
            .extend(host_ports.map(|it| (it, now + GRACE_PERIOD)));
        let is_theirs = |port: &PortId| self.services.contains(port) || !self.has_host_port(*port);
        self.services = wanted.iter().copied().filter(is_theirs).collect();
    }

    pub(super) fn has_services(&self) -> bool {
        !self.services.is_empty()
    }

    /// Whether a pod had the port first, at any address.
    pub(super) fn is_a_pods(&self, port: PortId) -> bool {
        !self.services.contains(&port) && self.has_host_port(port)
    }

    /// Whether a pod had the port first, at this address.
    pub(super) fn is_a_pods_at(&self, protocol: u8, address: SocketAddr) -> bool {
        let mut candidates = super::host::wildcards(address.port()).chain([address]);
        !self.services.contains(&(protocol, address.port()))
            && candidates.any(|it| self.pods.contains_key(&(protocol, it)))
    }

    /// Whether a pod waits for a port that a Service had first.
    pub(super) fn is_contested(&self, port: PortId) -> bool {
        self.services.contains(&port) && self.has_host_port(port)
    }

    fn has_host_port(&self, port: PortId) -> bool {
        self.pods.keys().any(|it| (it.0, it.1.port()) == port)
    }
}
