//! Per-zone rate limits for node eviction: one node at a time, and none where so many nodes are down that a network
//! partition is the likelier cause.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::time::Instant;

use faults::TokenBucket;
use k8s_openapi::api::core::v1::Node;
use kube::ResourceExt;

/// The eviction rate settings.
#[derive(Clone, Copy, Debug)]
pub struct Rates {
    /// Nodes per second in a healthy zone.
    pub(crate) normal: f64,
    /// Nodes per second in a large unhealthy zone.
    pub(crate) reduced: f64,
    /// A zone is large with more nodes than this.
    pub(crate) large: usize,
    /// The fraction of not-ready nodes at which a zone is unhealthy.
    pub(crate) threshold: f64,
}

impl Default for Rates {
    fn default() -> Self {
        Self {
            normal: 0.1,
            reduced: 0.01,
            large: 50,
            threshold: 0.55,
        }
    }
}

/// The disruption state of a zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Normal,
    Partial,
    Full,
}

/// The nodes of a zone, by whether they are ready.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Count {
    /// The number of ready nodes.
    pub(crate) ready: usize,
    /// The number of nodes that are not ready.
    pub(crate) not_ready: usize,
}

impl Count {
    fn state(self, threshold: f64) -> State {
        let all = self.ready + self.not_ready;
        #[allow(clippy::cast_precision_loss, reason = "numbers of nodes")]
        let fraction = self.not_ready as f64 / all.max(1) as f64;
        match self {
            Self {
                ready: 0,
                not_ready: 1..,
            } => State::Full,
            Self { not_ready: 3.., .. } if fraction >= threshold => State::Partial,
            _ => State::Normal,
        }
    }
}

/// The zone of a node. Nodes without zone labels share one.
#[must_use]
pub(crate) fn of(node: &Node) -> String {
    let label = |key: &str| reconcile::labels::get(node.labels(), key).map_or("", String::as_str);
    let (region, zone) = (
        label("topology.kubernetes.io/region"),
        label("topology.kubernetes.io/zone"),
    );
    if region.is_empty() && zone.is_empty() {
        return String::new();
    }
    format!("{region}/{zone}")
}

/// The eviction token bucket of each zone.
#[derive(Debug, Default)]
pub(crate) struct Zones {
    all: BTreeMap<String, TokenBucket>,
}

impl Zones {
    /// Updates the zones' states. Returns `false` if no node is ready in any zone: evictions then stop, since the pods
    /// could not run elsewhere either.
    pub(crate) fn update(
        &mut self,
        counts: &BTreeMap<String, Count>,
        rates: &Rates,
        now: Instant,
    ) -> bool {
        self.all.retain(|zone, _| counts.contains_key(zone));
        let state = |count: &Count| count.state(rates.threshold);
        let any_ready =
            counts.is_empty() || counts.values().any(|count| state(count) != State::Full);
        for (zone, count) in counts {
            let rate = match state(count) {
                _ if !any_ready => 0.0,
                State::Normal | State::Full => rates.normal,
                State::Partial if count.ready + count.not_ready > rates.large => rates.reduced,
                State::Partial => 0.0,
            };
            let new = || TokenBucket::new(rate, 1.0, now);
            let bucket = self.all.entry(zone.clone()).or_insert_with(new);
            bucket.set_rate(rate, now);
        }
        any_ready
    }

    /// Takes a token for evicting one node of a zone, if one is available.
    pub(crate) fn take(&mut self, zone: &str, now: Instant) -> bool {
        // A stopped zone keeps its token for later.
        self.all
            .get_mut(zone)
            .is_some_and(|bucket| bucket.rate() > 0.0 && bucket.try_take(now))
    }
}
