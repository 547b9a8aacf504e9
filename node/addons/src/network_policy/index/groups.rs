//! The address groups in the index. A group exists once, for as long as any node needs it, and each of its changes is
//! encoded once.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use bytes::Bytes;

use super::anchors::Anchored;
use super::namespace::Namespace;
use super::pending::{Node, Pending};
use super::pods::Pod;
use crate::network_policy::budget::{Budget, CHARGED_CANDIDATES, CHARGED_MEMBERS, Limit};
use crate::network_policy::group::{Counted, GroupSpec, Member, Message};
use crate::network_policy::model::{Labels, Selector, selects};

/// The scope of the groups that have a namespace selector.
const ALL_NAMESPACES: &str = "";
/// The limits are checked again when a group has grown to twice its size plus this.
const GROWTH_MARGIN: usize = 64;

#[derive(Default)]
pub(super) struct LiveGroups {
    by_id: HashMap<Arc<str>, Group>,
    /// Their IDs, by the namespace whose pods they select, or [`ALL_NAMESPACES`].
    by_scope: HashMap<String, Anchored>,
}

pub(super) struct Group {
    id: Arc<str>,
    /// The namespace of its policies.
    owner: String,
    spec: GroupSpec,
    members: Counted,
    /// The label comparisons that finding its first members took.
    cost: usize,
    /// Its size when the limits were last checked for all its nodes.
    checked_size: usize,
    /// The encoded [`Message::Set`], until the members change.
    snapshot: Option<Bytes>,
    nodes: HashSet<Node>,
}

impl LiveGroups {
    /// Returns a group, which it creates if needed, and pays for its comparisons. Unless a node joins it, the caller
    /// releases it.
    pub(super) fn obtain(
        &mut self,
        owner: &str,
        spec: GroupSpec,
        namespaces: &HashMap<String, Namespace>,
        budget: &mut Budget,
    ) -> Result<&mut Group, Limit> {
        match self.by_id.entry(spec.id(owner).into()) {
            Entry::Occupied(entry) => {
                budget.spend(Limit::Comparisons, entry.get().cost)?;
                Ok(entry.into_mut())
            }
            Entry::Vacant(entry) => {
                let group = Group::new(entry.key().clone(), owner, spec, namespaces, budget)?;
                let scope = self.by_scope.entry(group.scope().to_owned()).or_default();
                scope.insert(&group.id, &group.selectors());
                Ok(entry.insert(group))
            }
        }
    }

    /// Takes a node out of a group, and removes the group if no node is left.
    pub(super) fn release(&mut self, node: &str, id: &str) {
        let Some(group) = self.by_id.get_mut(id) else {
            return;
        };
        group.nodes.remove(node);
        if !group.nodes.is_empty() {
            return;
        }
        if let Some(scope) = self.by_scope.get_mut(group.scope()) {
            scope.remove(id, &group.selectors());
            if scope.is_empty() {
                self.by_scope.remove(group.scope());
            }
        }
        self.by_id.remove(id);
    }

    /// Applies the change of a pod. `labels` are those of its namespace.
    pub(super) fn update_pod(
        &mut self,
        namespace: &str,
        labels: Option<&Labels>,
        old: Option<&Pod>,
        new: Option<&Pod>,
        pending: &mut Pending,
    ) {
        let of_pod = old.into_iter().chain(new).map(|it| &it.template.labels);
        let all_labels: Vec<&Labels> = of_pod.chain(labels).collect();
        let scopes = [namespace, ALL_NAMESPACES].map(|it| self.by_scope.get(it));
        for id in scopes
            .into_iter()
            .flatten()
            .flat_map(|it| it.candidates(&all_labels))
        {
            if let Some(group) = self.by_id.get_mut(id)
                && covers(&group.spec, labels)
            {
                let is_selected =
                    |pod: &&Pod| selects(&group.spec.selection.pods, &pod.template.labels);
                let added = members(&group.spec, new.filter(is_selected));
                let removed = members(&group.spec, old.filter(is_selected));
                group.update(added, removed, pending);
            }
        }
    }

    /// Applies a change of a namespace's labels.
    pub(super) fn update_namespace(
        &mut self,
        namespace: &Namespace,
        old: Option<&Labels>,
        pending: &mut Pending,
    ) {
        let new = namespace.labels.as_deref();
        if old == new || namespace.pods.by_name.is_empty() {
            return;
        }
        for group in self.by_id.values_mut() {
            let selected = || {
                members(
                    &group.spec,
                    namespace.pods.selected(&group.spec.selection.pods),
                )
            };
            let (added, removed) = match (covers(&group.spec, old), covers(&group.spec, new)) {
                (false, true) => (selected(), Vec::new()),
                (true, false) => (Vec::new(), selected()),
                _ => continue,
            };
            group.update(added, removed, pending);
        }
    }

    #[cfg(test)]
    pub(super) fn is_empty(&self) -> bool {
        self.by_id.is_empty() && self.by_scope.is_empty()
    }
}

impl Group {
    /// Pays for the members, and sends them to a node that does not have them.
    pub(super) fn join(
        &mut self,
        node: &Node,
        budget: &mut Budget,
        pending: &mut Pending,
    ) -> Result<(), Limit> {
        let mut charged = self.members.0.len();
        // One pod can have any number of ports of a name, so the cluster's size does not bound those.
        if self.spec.port.is_none() {
            charged = charged.min(CHARGED_MEMBERS);
        }
        budget.spend(Limit::Members, charged)?;
        if self.nodes.insert(node.clone()) {
            let encode = || {
                Message::Set(
                    self.id.to_string(),
                    self.members.0.keys().copied().collect(),
                )
                .encode()
            };
            pending.send(node, self.snapshot.get_or_insert_with(encode).clone());
        }
        Ok(())
    }

    fn new(
        id: Arc<str>,
        owner: &str,
        spec: GroupSpec,
        namespaces: &HashMap<String, Namespace>,
        budget: &mut Budget,
    ) -> Result<Self, Limit> {
        let mut cost = 0;
        let mut pay = |comparisons: usize| {
            cost += comparisons;
            budget.spend(Limit::Comparisons, comparisons)
        };
        let covered: Vec<&Namespace> = match &spec.selection.namespaces {
            None => namespaces.get(owner).into_iter().collect(),
            Some(selector) => {
                pay(selector.terms * namespaces.len().min(CHARGED_CANDIDATES))?;
                namespaces
                    .values()
                    .filter(|it| covers(&spec, it.labels.as_deref()))
                    .collect()
            }
        };
        let selector = &spec.selection.pods;
        // Finding the candidates takes a lookup for each term and namespace.
        let lookups = covered.len().min(CHARGED_CANDIDATES);
        pay(selector.terms * lookups)?;
        let candidates: usize = covered
            .iter()
            .map(|it| it.pods.candidate_count(selector))
            .sum();
        pay(selector.terms * candidates.min(CHARGED_CANDIDATES - lookups))?;
        let mut counted = Counted::default();
        for member in members(
            &spec,
            covered.iter().flat_map(|it| it.pods.selected(selector)),
        ) {
            counted.add(member);
        }
        Ok(Self {
            id,
            owner: owner.to_owned(),
            spec,
            cost,
            checked_size: counted.0.len(),
            members: counted,
            snapshot: None,
            nodes: HashSet::new(),
        })
    }

    fn scope(&self) -> &str {
        match self.spec.selection.namespaces {
            Some(_) => ALL_NAMESPACES,
            None => &self.owner,
        }
    }

    fn selectors(&self) -> Vec<&Selector> {
        let selection = &self.spec.selection;
        std::iter::once(&selection.pods)
            .chain(&selection.namespaces)
            .collect()
    }

    fn update(&mut self, mut added: Vec<Member>, mut removed: Vec<Member>, pending: &mut Pending) {
        added.retain(|it| self.members.add(*it));
        removed.retain(|it| self.members.remove(*it));
        let added = (!added.is_empty()).then(|| Message::Add(self.id.to_string(), added));
        let removed = (!removed.is_empty()).then(|| Message::Remove(self.id.to_string(), removed));
        for line in added.iter().chain(&removed).map(Message::encode) {
            self.snapshot = None;
            for node in &self.nodes {
                pending.send(node, line.clone());
            }
        }
        if self.members.0.len() > 2 * self.checked_size + GROWTH_MARGIN {
            self.checked_size = self.members.0.len();
            pending
                .stale
                .extend(self.nodes.iter().map(|it| (it.clone(), self.owner.clone())));
        }
    }
}

/// Whether a group takes pods from a namespace of its scope that has these labels.
fn covers(spec: &GroupSpec, labels: Option<&Labels>) -> bool {
    let selector = spec.selection.namespaces.as_ref();
    selector.is_none_or(|selector| labels.is_some_and(|it| selects(selector, it)))
}

fn members<'a>(spec: &GroupSpec, selected: impl IntoIterator<Item = &'a Pod>) -> Vec<Member> {
    selected
        .into_iter()
        .flat_map(|it| spec.members(&it.ips, &it.template.ports))
        .collect()
}
