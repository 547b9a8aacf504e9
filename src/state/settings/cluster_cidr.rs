//! The cluster CIDR, from which each node gets its pod CIDR: its record in the data directory,
//! and clashes with the host's own networks.
//!
//! The size of the node ranges may change: it applies to the nodes that register afterwards.

use std::fmt;
use std::net::Ipv4Addr;
use std::path::Path;
use std::str::FromStr;
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use kube::Client;
use nftables::Prefix;
use reconcile::call;

use super::record;
use super::service_cidr::ServiceCidr;
use crate::host::ip_family::{self, Family, PerFamily};
use crate::host::machine::{self, Route};

/// Holds the CIDR, and the mask sizes of IPv4 and IPv6 unless they are the defaults. Without it the defaults apply.
pub(super) const RECORD: &str = "pki/cluster-cidr";
const DEFAULT_MASK_SIZE: u8 = 24;
const DEFAULT_MASK_SIZE_IPV6: u8 = 64;
/// Leaves a node 13 addresses for pods.
pub(super) const MAX_MASK_SIZE: u8 = 28;
pub(super) const MAX_MASK_SIZE_IPV6: u8 = 120;
/// How long a registered node may lack a pod CIDR before that is reported, and the interval of the reports.
const ALLOCATION_TIMEOUT: Duration = Duration::from_secs(20);

/// The ranges for pod addresses, and their division among nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ClusterCidr {
    pub(crate) ranges: PerFamily<Prefix>,
    /// The prefix length of a node's IPv4 pod CIDR.
    pub(crate) mask_size: u8,
    pub(crate) mask_size_ipv6: u8,
}

impl ClusterCidr {
    /// The default ranges of these families.
    pub(crate) fn default_for(families: PerFamily<Family>) -> Self {
        Self::new(families.map(default_range))
    }

    /// With the default mask sizes.
    fn new(ranges: PerFamily<Prefix>) -> Self {
        Self {
            ranges,
            mask_size: DEFAULT_MASK_SIZE,
            mask_size_ipv6: DEFAULT_MASK_SIZE_IPV6,
        }
    }

    /// The recorded CIDR, or the default.
    pub(crate) fn read(data_dir: &Path) -> anyhow::Result<Self> {
        record::read(&data_dir.join(RECORD), Self::from_str)
    }

    /// The line in the record.
    pub(crate) fn record_text(self) -> String {
        match (self.mask_size, self.mask_size_ipv6) {
            (DEFAULT_MASK_SIZE, DEFAULT_MASK_SIZE_IPV6) => self.to_string(),
            (ipv4, DEFAULT_MASK_SIZE_IPV6) => format!("{self} {ipv4}"),
            (ipv4, ipv6) => format!("{self} {ipv4} {ipv6}"),
        }
    }

    /// The ranges, primary first.
    pub(crate) fn networks(self) -> Vec<Prefix> {
        self.ranges.values().collect()
    }

    /// The prefix length of a node's part of one of the ranges.
    pub(crate) fn mask_size_in(self, range: Prefix) -> u8 {
        if range.is_ipv6() {
            self.mask_size_ipv6
        } else {
            self.mask_size
        }
    }

    /// The mask sizes for messages: `/24,/64`.
    pub(crate) fn mask_sizes(self) -> String {
        self.ranges
            .map(|it| format!("/{}", self.mask_size_in(it)))
            .to_string()
    }

    /// How many nodes get pod CIDRs.
    pub(crate) fn max_nodes(self) -> u64 {
        let bits = self
            .ranges
            .values()
            .map(|it| self.mask_size_in(it).saturating_sub(it.length()));
        1 << bits.fold(63, u8::min)
    }

    pub(crate) fn overlaps(self, services: ServiceCidr) -> bool {
        self.ranges
            .values()
            .any(|pods| services.0.values().any(|it| machine::overlap(pods, it)))
    }

    pub(super) fn check_mask_sizes(self) -> anyhow::Result<()> {
        for range in self.ranges.values() {
            let (size, min) = (self.mask_size_in(range), range.length());
            let (suffix, max) = match range.is_ipv6() {
                true => ("-ipv6", MAX_MASK_SIZE_IPV6),
                false => ("", MAX_MASK_SIZE),
            };
            ensure!(
                size >= min,
                "a node's range of /{size} does not fit in the pod CIDR {range}: pass a \
                 --node-cidr-mask-size{suffix} from {min} to {max}"
            );
        }
        Ok(())
    }

    /// The host's networks that overlap. Pod bridges are not among them, nor are routes to the pods of other nodes.
    /// A node has those before it has a bridge, so the caller may know better that the machine `is_node`.
    pub(crate) fn clashes(self, routes: &[Route], is_node: bool) -> Vec<&Route> {
        let is_node = is_node || routes.iter().any(Route::is_for_pods);
        let clashes = |route: &Route, range: Prefix| {
            let leads_to_node =
                is_node && route.has_gateway && route.network.length() > range.length();
            route.overlaps(range) && !route.is_for_pods() && !leads_to_node
        };
        routes
            .iter()
            .filter(|route| self.ranges.values().any(|it| clashes(route, it)))
            .collect()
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
        Self::default_for(PerFamily::single(Family::V4))
    }
}

impl FromStr for ClusterCidr {
    type Err = anyhow::Error;

    /// Parses the record's text.
    fn from_str(text: &str) -> anyhow::Result<Self> {
        let mut words = text.split_whitespace();
        let ranges = words.next().unwrap_or_default();
        let mut pods =
            Self::new(parse_ranges(ranges).map_err(|error| anyhow!("{ranges:?}: {error}"))?);
        for (word, size) in words.zip([&mut pods.mask_size, &mut pods.mask_size_ipv6]) {
            *size = word.parse().context("invalid mask size")?;
        }
        Ok(pods)
    }
}

impl fmt::Display for ClusterCidr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.ranges.fmt(f)
    }
}

pub(super) fn parse_ranges(text: &str) -> anyhow::Result<PerFamily<Prefix>> {
    PerFamily::parse(text, |text| {
        let range = Prefix::from_str(text)?;
        let lengths = if range.is_ipv6() { 32..=64 } else { 8..=24 };
        ensure!(
            lengths.contains(&range.length()),
            "expected an IPv4 CIDR from /8 to /24, or an IPv6 CIDR from /32 to /64"
        );
        let start = range.address();
        let is_special = start.is_loopback() || start.is_multicast() || start.is_unspecified();
        ensure!(
            !is_special && ip_family::is_ipv4_or_routable(start),
            "pods cannot have addresses in {range}"
        );
        Ok(range)
    })
}

pub(super) fn default_range(family: Family) -> Prefix {
    match family {
        Family::V4 => slash_16(10, 244),
        Family::V6 => "fd00:10:244::/48".parse().expect("it is a CIDR"),
    }
}

/// `range` or, if the host has an IPv4 network there, the first private /16 that neither Services nor the host use.
/// Docker takes its own from the low end of 172.16/12.
pub(super) fn avoiding(range: Prefix, services: ServiceCidr, routes: &[Route]) -> Prefix {
    let pods = |range: Prefix| ClusterCidr::new(PerFamily::single(range));
    if range.is_ipv6() || pods(range).clashes(routes, false).is_empty() {
        return range;
    }
    let candidates = (245..=254).map(|second| slash_16(10, second));
    let mut candidates = candidates.chain((16..=31).rev().map(|second| slash_16(172, second)));
    let unused = candidates
        .find(|&it| !pods(it).overlaps(services) && pods(it).clashes(routes, false).is_empty());
    unused.unwrap_or(range)
}

pub(super) fn slash_16(first: u8, second: u8) -> Prefix {
    Prefix::new(Ipv4Addr::new(first, second, 0, 0).into(), 16).expect("16 is a prefix length")
}
