//! The limits on what the policies of one namespace may cost a node, and its server for that node.
//!
//! What grows with the cluster is charged only up to a cap. Policies that fit at the caps thus fit in every cluster, and
//! their real cost is at most a fixed multiple of its size.

/// The most label sets, namespaces or group members that a selector is charged comparisons for.
pub(super) const CHARGED_CANDIDATES: usize = 20_000;
/// The most pod addresses that a peer selector is charged for.
pub(super) const CHARGED_MEMBERS: usize = Limit::Members.max() / BROAD_PEERS;
/// The most ranges of pod addresses that a rule is charged for.
pub(super) const CHARGED_RANGES: usize = Limit::Addresses.max() / BROAD_PEERS;
/// This many peers fit, however many pods they select.
const BROAD_PEERS: usize = 32;

/// What a policy uses up.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, thiserror::Error, serde::Serialize, serde::Deserialize,
)]
#[serde(rename_all = "lowercase")]
pub(super) enum Limit {
    /// Of a selector's terms with a pod or namespace.
    #[error("{} label comparisons", self.max())]
    Comparisons,
    #[error("{} address ranges", self.max())]
    Addresses,
    /// The kernel checks a policy's rules once for each pod that leads to them.
    #[error("{} nftables rules", self.max())]
    Rules,
    /// The kernel finds a set by walking a list, so their cost is quadratic.
    #[error("{} nftables sets", self.max())]
    Sets,
    #[error("{} peer selectors", self.max())]
    Groups,
    /// In all address groups together.
    #[error("{} pod addresses", self.max())]
    Members,
}

impl Limit {
    const fn max(self) -> usize {
        match self {
            Self::Comparisons => 10_000_000,
            Self::Addresses => 250_000,
            Self::Rules => 30_000,
            Self::Sets => 1_000,
            Self::Groups => 20_000,
            Self::Members => 1_000_000,
        }
    }
}

/// What a namespace has used of each limit.
#[derive(Clone, Copy, Default)]
pub(super) struct Budget([usize; 6]);

impl Budget {
    pub(super) fn spend(&mut self, limit: Limit, amount: usize) -> Result<(), Limit> {
        let used = &mut self.0[limit as usize];
        *used = Some(used.saturating_add(amount))
            .filter(|it| *it <= limit.max())
            .ok_or(limit)?;
        Ok(())
    }

    /// Gives back what was spent since `before`, except for the comparisons, which have been made.
    pub(super) fn refund(&mut self, mut before: Self) {
        before.0[Limit::Comparisons as usize] = self.0[Limit::Comparisons as usize];
        *self = before;
    }
}
