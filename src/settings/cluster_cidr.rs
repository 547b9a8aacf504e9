//! The cluster CIDR, from which each node gets its pod CIDR: its flags, its record in the data directory,
//! and clashes with the host's own networks.
//!
//! Pod CIDRs are in Node objects, so a cluster keeps the CIDR of its first start. The size of the node ranges may
//! change: it applies to the nodes that register afterwards.

#[cfg(test)]
mod tests;

use std::net::Ipv4Addr;
use std::path::Path;
use std::str::FromStr;
use std::time::Duration;
use std::{fmt, fs, io};

use anyhow::{Context, anyhow, bail, ensure};
use kube::Client;
use nftables::Prefix;
use reconcile::call;

use super::service_cidr::ServiceCidr;
use crate::machine::{self, Route};

/// Holds the CIDR, and the mask size unless that is the default. Without it the defaults apply.
const RECORD: &str = "pki/cluster-cidr";
const DEFAULT_MASK_SIZE: u8 = 24;
/// Leaves a node 13 addresses for pods.
const MAX_MASK_SIZE: u8 = 28;
/// How long a registered node may lack a pod CIDR before that is reported, and the interval of the reports.
const ALLOCATION_TIMEOUT: Duration = Duration::from_secs(20);

/// An IPv4 range for pod addresses, and its division among nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ClusterCidr {
    pub(crate) network: Prefix,
    /// The prefix length of a node's pod CIDR.
    pub(crate) mask_size: u8,
}

/// The flags that choose a cluster's pod addresses.
#[derive(clap::Args, Default)]
pub(crate) struct ClusterCidrFlags {
    /// IPv4 range for the addresses of pods; only a new cluster can choose it [default: 10.244.0.0/16, or another /16
    /// if this machine has a network there]
    #[arg(long, value_name = "CIDR", value_parser = parse_network)]
    cluster_cidr: Option<Prefix>,
    /// Prefix length of the part of --cluster-cidr that each new node gets [default: 24]
    #[arg(long, value_name = "BITS", value_parser = clap::value_parser!(u8).range(8..=i64::from(MAX_MASK_SIZE)))]
    node_cidr_mask_size: Option<u8>,
}

impl ClusterCidrFlags {
    /// The CIDR that the cluster in `data_dir` is to have. A new cluster without the flag avoids the networks of
    /// `routes`. Nothing is written.
    pub(crate) fn choose(
        &self,
        data_dir: &Path,
        services: ServiceCidr,
        routes: &[Route],
    ) -> anyhow::Result<ClusterCidr> {
        let recorded = ClusterCidr::read(data_dir)?;
        let has = |name: &str| data_dir.join(name).exists();
        let is_fixed = has("pki/ca.crt") && crate::data_dir::is_server(data_dir);
        let network = match self.cluster_cidr {
            Some(wanted) if is_fixed && wanted != recorded.network => bail!(
                "this cluster's pod CIDR is {recorded} and cannot be changed: omit --cluster-cidr, \
                 or delete the cluster with `pintle down --purge` first"
            ),
            Some(wanted) => wanted,
            None if has("pki/ca.crt") || recorded.clashes(routes).is_empty() => recorded.network,
            None => unused(services, routes).unwrap_or(recorded.network),
        };
        ensure!(
            is_fixed || !machine::overlap(network, services.0),
            "the Service CIDR {services} overlaps the pod CIDR {network}: pass another --service-cidr or \
             --cluster-cidr"
        );
        let mask_size = self.node_cidr_mask_size.unwrap_or(recorded.mask_size);
        ensure!(
            mask_size >= network.length(),
            "a node's range of /{mask_size} does not fit in the pod CIDR {network}: pass a \
             --node-cidr-mask-size from {} to {MAX_MASK_SIZE}",
            network.length()
        );
        Ok(ClusterCidr { network, mask_size })
    }

    /// Checks the flags of a server that joins against the cluster's record.
    pub(crate) fn check_matches(&self, data_dir: &Path) -> anyhow::Result<()> {
        let recorded = ClusterCidr::read(data_dir)?;
        ensure!(
            self.cluster_cidr
                .is_none_or(|flag| flag == recorded.network),
            "the cluster's pod CIDR is {recorded}: omit --cluster-cidr"
        );
        ensure!(
            self.node_cidr_mask_size
                .is_none_or(|flag| flag == recorded.mask_size),
            "the cluster's nodes get ranges of /{}: omit --node-cidr-mask-size",
            recorded.mask_size
        );
        Ok(())
    }

    /// Records the result of [`Self::choose`].
    pub(crate) fn settle(&self, data_dir: &Path, chosen: ClusterCidr) -> anyhow::Result<()> {
        let recorded = ClusterCidr::read(data_dir)?;
        if self.cluster_cidr.is_none() && chosen.network != recorded.network {
            tracing::warn!(
                "this machine has a network within {recorded}, so pods get addresses from {chosen}; \
                 --cluster-cidr chooses the range of a new cluster"
            );
        }
        if chosen != recorded {
            let (nodes, size) = (chosen.max_nodes(), chosen.mask_size);
            tracing::info!("the pod CIDR {chosen} has ranges of /{size} for {nodes} nodes");
        }
        match chosen == recorded {
            true => Ok(()),
            false => chosen.record(data_dir),
        }
    }
}

impl ClusterCidr {
    /// The recorded CIDR, or the default.
    pub(crate) fn read(data_dir: &Path) -> anyhow::Result<Self> {
        let path = data_dir.join(RECORD);
        let failed = || format!("failed to read {}", path.display());
        match fs::read_to_string(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Self::default()),
            text => text
                .with_context(failed)?
                .parse::<Self>()
                .with_context(failed),
        }
    }

    /// Stores the CIDR in the data directory.
    pub(crate) fn record(self, data_dir: &Path) -> anyhow::Result<()> {
        let path = data_dir.join(RECORD);
        let text = match self.mask_size {
            DEFAULT_MASK_SIZE => format!("{self}\n"),
            mask_size => format!("{self} {mask_size}\n"),
        };
        osutil::fs::create_private_dir(osutil::fs::parent(&path))
            .and_then(|()| osutil::fs::write_private(&path, text.as_bytes()))
            .with_context(|| format!("failed to write {}", path.display()))
    }

    /// How many nodes get a pod CIDR.
    pub(crate) fn max_nodes(self) -> u64 {
        1 << self.mask_size.saturating_sub(self.network.length())
    }

    /// The host's networks that overlap. Pod bridges are not among them, nor are routes to the pods of other nodes.
    pub(crate) fn clashes(self, routes: &[Route]) -> Vec<&Route> {
        let is_node = routes.iter().any(Route::is_for_pods);
        let leads_to_node = |route: &Route| {
            is_node && route.has_gateway && route.network.length() > self.network.length()
        };
        let clashes = |route: &&Route| {
            route.overlaps(self.network) && !route.is_for_pods() && !leads_to_node(route)
        };
        routes.iter().filter(clashes).collect()
    }

    /// Reports for as long as the node is registered without a pod CIDR, and then returns.
    pub(crate) async fn report_exhaustion(self, kubelet: Client, node: String) {
        let path = format!("/api/v1/nodes/{node}");
        let mut lacked = false;
        loop {
            let object = call::get(&kubelet, &path).await;
            match object.map(|object| object["spec"]["podCIDR"].is_string()) {
                Ok(true) => return,
                Ok(false) if lacked => tracing::error!(
                    "the node {node} has no pod CIDR and cannot run pods: the ranges of {self} may all be \
                     taken; delete a Node that is gone, or see --cluster-cidr and --node-cidr-mask-size"
                ),
                Ok(false) => lacked = true,
                // The kubelet reports failed requests.
                Err(_) => {}
            }
            tokio::time::sleep(ALLOCATION_TIMEOUT / if lacked { 1 } else { 4 }).await;
        }
    }
}

impl Default for ClusterCidr {
    fn default() -> Self {
        Self {
            network: slash_16(10, 244),
            mask_size: DEFAULT_MASK_SIZE,
        }
    }
}

impl FromStr for ClusterCidr {
    type Err = anyhow::Error;

    /// Parses the record's text.
    fn from_str(text: &str) -> anyhow::Result<Self> {
        let text = text.trim();
        let (network, mask_size) = match text.split_once(' ') {
            Some((network, size)) => (network, size.parse().context("invalid mask size")?),
            None => (text, DEFAULT_MASK_SIZE),
        };
        let network = parse_network(network).map_err(|error| anyhow!("{network:?}: {error}"))?;
        Ok(Self { network, mask_size })
    }
}

impl fmt::Display for ClusterCidr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.network.fmt(f)
    }
}

fn parse_network(text: &str) -> Result<Prefix, String> {
    let prefix = Prefix::from_str(text).map_err(|error| error.to_string())?;
    if prefix.is_ipv6() || !(8..=24).contains(&prefix.length()) {
        return Err("expected an IPv4 CIDR from /8 to /24".to_owned());
    }
    if prefix.address().is_loopback()
        || prefix.address().is_multicast()
        || prefix.address().is_unspecified()
    {
        return Err("pods cannot have addresses in this range".to_owned());
    }
    Ok(prefix)
}

/// The first private /16 that neither Services nor the host use. Docker takes its own from the low end of 172.16/12.
fn unused(services: ServiceCidr, routes: &[Route]) -> Option<Prefix> {
    let candidates = (245..=254).map(|second| slash_16(10, second));
    let mut candidates = candidates.chain((16..=31).rev().map(|second| slash_16(172, second)));
    candidates.find(|&network| {
        let candidate = ClusterCidr {
            network,
            mask_size: DEFAULT_MASK_SIZE,
        };
        !machine::overlap(network, services.0) && candidate.clashes(routes).is_empty()
    })
}

fn slash_16(first: u8, second: u8) -> Prefix {
    Prefix::new(Ipv4Addr::new(first, second, 0, 0).into(), 16).expect("16 is a prefix length")
}
