//! `FitError`: why a pod is unschedulable on every node, with the same message as Kubernetes.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use crate::plugin::Unschedulable;

/// A node that a filter plugin rejected.
#[derive(Clone, Debug)]
pub struct RejectedNode {
    /// The node's slot in the snapshot.
    pub slot: usize,
    /// The name of the rejecting plugin.
    pub plugin: &'static str,
    /// The plugin's reasons.
    pub refusal: Unschedulable,
}

/// Why no node is feasible for a pod. It displays as the message of the `PodScheduled` condition.
#[derive(Clone, Debug, Default)]
pub struct FitError {
    /// How many nodes there are.
    nodes: usize,
    /// The PreFilter message that applies to all nodes.
    everywhere: String,
    /// The nodes that were evaluated and rejected.
    pub refused: Vec<RejectedNode>,
    /// The reason for the nodes that were not evaluated.
    unasked: Cow<'static, str>,
    /// The rejecting plugins; their queueing hints decide when the pod is retried.
    pub plugins: BTreeSet<&'static str>,
    /// The outcome of preemption (the PostFilter message).
    pub afterwards: String,
}

impl FitError {
    /// There are no nodes.
    pub(super) fn without_nodes() -> Self {
        Self::default()
    }

    /// A plugin's PreFilter rejected all nodes.
    pub(super) fn everywhere(
        nodes: usize,
        plugin: &'static str,
        refusal: &Unschedulable,
    ) -> Box<Self> {
        Box::new(Self {
            nodes,
            everywhere: refusal.reasons.join(", "),
            plugins: BTreeSet::from([plugin]),
            ..Self::default()
        })
    }

    /// Each node was either rejected by a filter or, for the reason and by the plugins in `unasked`, excluded
    /// beforehand.
    pub(super) fn after(
        nodes: usize,
        refused: Vec<RejectedNode>,
        unasked: Option<(String, &BTreeSet<&'static str>)>,
    ) -> Self {
        let mut plugins: BTreeSet<_> = refused.iter().map(|refused| refused.plugin).collect();
        let reason = unasked.map(|(reason, by)| {
            plugins.extend(by);
            reason
        });
        Self {
            nodes,
            refused,
            unasked: reason.unwrap_or_default().into(),
            plugins,
            ..Self::default()
        }
    }

    /// Preemption does not help on the nodes in `refused`, nor on any other.
    pub(crate) fn even_so(nodes: usize, refused: Vec<RejectedNode>) -> Self {
        Self {
            nodes,
            refused,
            unasked: "Preemption is not helpful for scheduling".into(),
            ..Self::default()
        }
    }

    /// The count of each reason, sorted as text.
    fn reasons(&self) -> String {
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for reason in self
            .refused
            .iter()
            .flat_map(|refused| &refused.refusal.reasons)
        {
            *counts.entry(reason).or_default() += 1;
        }
        let unasked = self.nodes.saturating_sub(self.refused.len());
        if unasked > 0 && !self.unasked.is_empty() {
            *counts.entry(&self.unasked).or_default() += unasked;
        }
        let counts = counts.into_iter();
        let mut told: Vec<String> = counts
            .map(|(reason, count)| format!("{count} {reason}"))
            .collect();
        told.sort_unstable();
        told.join(", ")
    }
}

impl fmt::Display for FitError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.nodes == 0 {
            return write!(out, "no nodes available to schedule pods");
        }
        write!(out, "0/{} nodes are available:", self.nodes)?;
        let reasons = match self.everywhere.as_str() {
            "" => self.reasons(),
            everywhere => everywhere.to_owned(),
        };
        if !reasons.is_empty() {
            write!(out, " {reasons}.")?;
        }
        if !self.afterwards.is_empty() {
            write!(out, " {}", self.afterwards)?;
        }
        Ok(())
    }
}
