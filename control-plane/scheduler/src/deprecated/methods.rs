//! The former names of methods.

use std::borrow::Cow;

use api::selector::LabelSelector;
use tokio::time::Instant;

use crate::queue::UnschedulablePlugins;
use crate::snapshot::NodeInfo;
use crate::view::affinity::Family;
use crate::view::storage::{Claim, Volume};
use crate::view::{Node, Pod};

impl crate::profile::Profile {
    /// Renamed to [`Self::feasible_nodes_to_find`].
    #[deprecated(note = "renamed to `feasible_nodes_to_find`")]
    #[must_use]
    pub fn enough(&self, nodes: usize) -> usize {
        self.feasible_nodes_to_find(nodes)
    }
}

impl crate::snapshot::Workloads {
    /// Renamed to [`Self::default_selector`].
    #[deprecated(note = "renamed to `default_selector`")]
    #[must_use]
    pub fn kin(&self, pod: &Pod) -> LabelSelector {
        self.default_selector(pod)
    }
}

impl crate::snapshot::Storage {
    /// Renamed to [`Self::is_assumed_for_other`].
    #[deprecated(note = "renamed to `is_assumed_for_other`")]
    #[must_use]
    pub fn is_given_away(&self, volume: &Volume, claim: &Claim) -> bool {
        self.is_assumed_for_other(volume, claim)
    }

    /// Renamed to [`Self::assume_binding`].
    #[deprecated(note = "renamed to `assume_binding`")]
    pub fn give(&mut self, volume: &str, claim: Option<&Claim>) {
        self.assume_binding(volume, claim);
    }
}

impl crate::snapshot::Families {
    /// Renamed to [`Self::with_affinity`].
    #[deprecated(note = "renamed to `with_affinity`")]
    pub fn wishing(&self) -> impl Iterator<Item = (&Family, &[(usize, u32)])> {
        self.with_affinity()
    }
}

impl crate::state::State {
    /// Renamed to [`Self::finish_preemption`].
    #[deprecated(note = "renamed to `finish_preemption`")]
    pub fn made_room(&mut self, pod: &Pod, has_succeeded: bool, now: Instant) {
        self.finish_preemption(pod, has_succeeded, now);
    }

    /// Renamed to [`Self::forget_assumed`].
    #[deprecated(note = "renamed to `forget_assumed`")]
    pub fn not_bound(&mut self, pod: &Pod, now: Instant) -> bool {
        self.forget_assumed(pod, now)
    }
}

impl crate::queue::Queue {
    /// Renamed to [`Self::mark_unschedulable`].
    #[deprecated(note = "renamed to `mark_unschedulable`")]
    pub fn refused(&mut self, uid: &str, by: UnschedulablePlugins, now: Instant) {
        self.mark_unschedulable(uid, by, now);
    }

    /// Renamed to [`Self::handle_event`].
    #[deprecated(note = "renamed to `handle_event`")]
    pub fn hear(&mut self, now: Instant, helps: impl FnMut(&Pod, &UnschedulablePlugins) -> bool) {
        self.handle_event(now, helps);
    }
}

impl crate::snapshot::Snapshot {
    /// Renamed to [`Self::nominated_node`].
    #[deprecated(note = "renamed to `nominated_node`")]
    #[must_use]
    pub fn hoped_for(&self, pod: &Pod) -> Option<&NodeInfo> {
        self.nominated_node(pod)
    }

    /// Renamed to [`Self::node_order`].
    #[deprecated(note = "renamed to `node_order`")]
    pub fn in_turn(&self) -> &[usize] {
        self.node_order()
    }
}

impl crate::plugin::Unschedulable {
    /// Renamed to [`Self::unresolvable`].
    #[deprecated(note = "renamed to `unresolvable`")]
    pub fn lasting(reason: impl Into<Cow<'static, str>>) -> Self {
        Self::unresolvable(reason)
    }

    /// Renamed to [`Self::resolvable`].
    #[deprecated(note = "renamed to `resolvable`")]
    pub fn passing(reason: impl Into<Cow<'static, str>>) -> Self {
        Self::resolvable(reason)
    }
}

impl crate::view::node_affinity::NodeAffinity {
    /// Renamed to [`Self::matches_all`].
    #[deprecated(note = "renamed to `matches_all`")]
    #[must_use]
    pub fn takes_all(&self) -> bool {
        self.matches_all()
    }

    /// Renamed to [`Self::matches`].
    #[deprecated(note = "renamed to `matches`")]
    #[must_use]
    pub fn takes(&self, node: &Node) -> bool {
        self.matches(node)
    }
}
