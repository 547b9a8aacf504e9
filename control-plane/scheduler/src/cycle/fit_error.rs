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
    skipped_reason: Cow<'static, str>,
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

    /// Each node was either rejected by a filter or, for the reason and by the plugins in `skipped_reason`, excluded
    /// beforehand.
    pub(super) fn after(
        nodes: usize,
        refused: Vec<RejectedNode>,
        skipped_reason: Option<(String, &BTreeSet<&'static str>)>,
    ) -> Self {
        let mut plugins: BTreeSet<_> = refused.iter().map(|refused| refused.plugin).collect();
        let reason = skipped_reason.map(|(reason, by)| {
            plugins.extend(by);
            reason
        });
        Self {
            nodes,
            refused,
            skipped_reason: reason.unwrap_or_default().into(),
            plugins,
            ..Self::default()
        }
    }

    /// Preemption does not help on the nodes in `mark_unschedulable`, nor on any other.
    pub(crate) fn after_preemption(nodes: usize, refused: Vec<RejectedNode>) -> Self {
        Self {
            nodes,
            refused,
            skipped_reason: "Preemption is not helpful for scheduling".into(),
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
        let skipped_reason = self.nodes.saturating_sub(self.refused.len());
        if skipped_reason > 0 && !self.skipped_reason.is_empty() {
            *counts.entry(&self.skipped_reason).or_default() += skipped_reason;
        }
        let counts = counts.into_iter();
        let mut messages: Vec<String> = counts
            .map(|(reason, count)| format!("{count} {reason}"))
            .collect();
        messages.sort_unstable();
        messages.join(", ")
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
