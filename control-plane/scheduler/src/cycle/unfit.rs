//! `FitError`: why a pod is unschedulable on every node, with the same message as Kubernetes.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use crate::plugin::Refusal;

/// A node that will not do.
#[derive(Clone, Debug)]
pub struct Refused {
    /// Its slot.
    pub slot: usize,
    /// Who says so.
    pub plugin: &'static str,
    /// Why.
    pub refusal: Refusal,
}

/// See the module. Its text is that of the pod's condition.
#[derive(Clone, Debug, Default)]
pub struct Unfit {
    /// How many nodes there are.
    nodes: usize,
    /// What no node can change.
    everywhere: String,
    /// Nodes that were looked at.
    pub refused: Vec<Refused>,
    /// Why the others were not.
    unasked: Cow<'static, str>,
    /// The plugins that have refused; something may help that these want to hear of.
    pub plugins: BTreeSet<&'static str>,
    /// What came of making room.
    pub afterwards: String,
}

impl Unfit {
    /// There are no nodes.
    pub(super) fn without_nodes() -> Self {
        Self::default()
    }

    /// A plugin says that no node will do.
    pub(super) fn everywhere(nodes: usize, plugin: &'static str, refusal: &Refusal) -> Box<Self> {
        Box::new(Self {
            nodes,
            everywhere: refusal.reasons.join(", "),
            plugins: BTreeSet::from([plugin]),
            ..Self::default()
        })
    }

    /// Each node has been refused, or was not asked, by what these plugins said for this reason.
    pub(super) fn after(
        nodes: usize,
        refused: Vec<Refused>,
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

    /// Making room was thought of on these nodes and does not help there, nor anywhere else.
    pub(crate) fn even_so(nodes: usize, refused: Vec<Refused>) -> Self {
        Self {
            nodes,
            refused,
            unasked: "Preemption is not helpful for scheduling".into(),
            ..Self::default()
        }
    }

    /// How often each reason was given, in the order of the texts.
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

impl fmt::Display for Unfit {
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
