//! Decides which pod CIDRs are routed. A node may register with any, and would get that network's traffic.

use std::collections::BTreeMap;
use std::net::IpAddr;

use nftables::Prefix;

/// Why a pod CIDR gets no route.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(crate) enum Conflict {
    #[error("its pod CIDR {0} is outside the cluster's, {1}")]
    Outside(Prefix, Prefix),
    #[error("its pod CIDR {0} overlaps that of the node {1}")]
    Overlap(Prefix, String),
}

/// The pod CIDRs that have an owner.
pub(crate) struct Ranges<'a> {
    cluster: Vec<Prefix>,
    /// Disjoint, by their first address.
    taken: BTreeMap<IpAddr, (Prefix, &'a str)>,
}

impl<'a> Ranges<'a> {
    /// An empty `cluster` is no limit.
    pub(crate) fn within(cluster: &[Prefix]) -> Self {
        let (cluster, taken) = (cluster.to_vec(), BTreeMap::new());
        Self { cluster, taken }
    }

    pub(crate) fn claim(&mut self, pods: Prefix, node: &'a str) -> Result<(), Conflict> {
        let nearest = self
            .cluster
            .iter()
            .min_by_key(|it| it.is_ipv6() != pods.is_ipv6());
        if let Some(&cluster) = nearest
            && !self.cluster.iter().any(|it| covers(it, &pods))
        {
            return Err(Conflict::Outside(pods, cluster));
        }
        let before = self.taken.range(..=pods.address()).next_back();
        let after = self.taken.range(pods.address()..).next();
        let mut neighbors = before.into_iter().chain(after).map(|it| it.1);
        if let Some((_, owner)) = neighbors.find(|it| covers(&it.0, &pods) || covers(&pods, &it.0))
        {
            return Err(Conflict::Overlap(pods, (*owner).to_owned()));
        }
        self.taken.insert(pods.address(), (pods, node));
        Ok(())
    }
}

fn covers(outer: &Prefix, inner: &Prefix) -> bool {
    outer.length() <= inner.length() && outer.contains(inner.address())
}
