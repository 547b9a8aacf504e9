//! Computes the address groups that each subscribed node needs, and their changes. It does no I/O.
//!
//! A node needs the groups of the policies that select a pod which is bound to it. A group exists once, for as long as
//! any node needs it, and each change is encoded once.

mod pods;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use bytes::Bytes;
use reconcile::informer::Key;

use super::budget::{Budget, Limit};
use super::group::{Counted, GroupSpec, Member, Message};
use super::model::{Labels, PodInfo, Policy, selects};
use pods::{Pod, Pods};

/// The scope of the groups that have a namespace selector.
const ALL_NAMESPACES: &str = "";
/// The limits are checked again when a group has grown to twice its size plus this.
const GROWTH_MARGIN: usize = 64;

type Node = Arc<str>;
/// The scope and ID of each group that a node needs for the policies of one namespace, and whether it gets it.
type Needs = BTreeMap<(String, String), Result<(), Limit>>;

#[derive(Default)]
pub(super) struct Index {
    namespaces: HashMap<String, Namespace>,
    /// By the namespace whose pods they select, or [`ALL_NAMESPACES`], and by ID.
    groups: HashMap<String, HashMap<String, Group>>,
    /// By node and namespace.
    subscribers: HashMap<Node, HashMap<String, Needs>>,
    pending: Pending,
}

#[derive(Default)]
struct Pending {
    lines: HashMap<Node, Vec<Bytes>>,
    /// The needs to compute again, by node and namespace.
    stale: BTreeSet<(Node, String)>,
}

#[derive(Default)]
struct Namespace {
    /// `None` while the Namespace itself is unknown.
    labels: Option<Arc<Labels>>,
    pods: Pods,
    policies: BTreeMap<String, Arc<Policy>>,
}

struct Group {
    id: String,
    /// The namespace of its policies.
    owner: String,
    spec: GroupSpec,
    members: Counted,
    /// Its size when the limits were last checked for all its nodes.
    checked_size: usize,
    /// The encoded [`Message::Set`], until the members change.
    snapshot: Option<Bytes>,
    nodes: HashSet<Node>,
}

impl Index {
    /// Starts a node's stream from the beginning.
    pub(super) fn subscribe(&mut self, node: &Node) {
        self.unsubscribe(node);
        self.subscribers.insert(node.clone(), HashMap::new());
        let used = self
            .namespaces
            .iter()
            .filter(|it| !it.1.pods.on_node(node).is_empty());
        for namespace in used.map(|it| it.0.clone()).collect::<Vec<_>>() {
            self.refresh(node, &namespace);
        }
        self.pending.send(node, Message::Synced.encode());
    }

    pub(super) fn unsubscribe(&mut self, node: &str) {
        let needs = self.subscribers.remove(node).unwrap_or_default();
        for key in needs.values().flat_map(Needs::keys) {
            self.release(node, key);
        }
        self.pending.lines.remove(node);
    }

    /// The lines for each node since the last call.
    pub(super) fn take_lines(&mut self) -> HashMap<Node, Vec<Bytes>> {
        for (node, namespace) in std::mem::take(&mut self.pending.stale) {
            self.refresh(&node, &namespace);
        }
        std::mem::take(&mut self.pending.lines)
    }

    pub(super) fn pod_keys(&self) -> impl Iterator<Item = Key> {
        self.namespaces.iter().flat_map(|(namespace, it)| {
            it.pods.by_name.keys().map(|name| Key {
                namespace: namespace.clone(),
                name: name.to_string(),
            })
        })
    }

    pub(super) fn set_pod(&mut self, key: &Key, pod: Option<PodInfo>) {
        let namespace = self.namespaces.entry(key.namespace.clone()).or_default();
        let old = namespace.pods.remove(&key.name);
        let new = pod
            .filter(|it| !it.node.is_empty())
            .map(|it| namespace.pods.insert(&key.name, it));
        let placement = |pod: &Pod| (pod.node.clone(), pod.template.clone());
        if old.as_ref().map(placement) != new.as_ref().map(placement) {
            let nodes = old
                .iter()
                .chain(&new)
                .map(|it| (it.node.clone(), key.namespace.clone()));
            self.pending.stale.extend(nodes);
        }
        let [old, new] = [old, new].map(|pod| pod.filter(|it| !it.ips.is_empty()));
        for scope in [&key.namespace, ALL_NAMESPACES]
            .into_iter()
            .filter(|_| old != new)
        {
            let groups = self
                .groups
                .get_mut(scope)
                .into_iter()
                .flat_map(HashMap::values_mut);
            for group in groups.filter(|it| covers(&it.spec, namespace.labels.as_deref())) {
                let (added, removed) = (members(&group.spec, &new), members(&group.spec, &old));
                group.update(added, removed, &mut self.pending);
            }
        }
        self.forget_if_empty(&key.namespace);
    }

    pub(super) fn set_namespace(&mut self, name: &str, labels: Option<Arc<Labels>>) {
        let namespace = self.namespaces.entry(name.to_owned()).or_default();
        let old = std::mem::replace(&mut namespace.labels, labels);
        for group in self
            .groups
            .get_mut(ALL_NAMESPACES)
            .into_iter()
            .flat_map(HashMap::values_mut)
        {
            let selected = || members(&group.spec, namespace.pods.by_name.values());
            let (added, removed) =
                match [&old, &namespace.labels].map(|it| covers(&group.spec, it.as_deref())) {
                    [false, true] => (selected(), Vec::new()),
                    [true, false] => (Vec::new(), selected()),
                    _ => continue,
                };
            group.update(added, removed, &mut self.pending);
        }
        self.forget_if_empty(name);
    }

    pub(super) fn set_policy(&mut self, key: &Key, policy: Option<Arc<Policy>>) {
        let namespace = self.namespaces.entry(key.namespace.clone()).or_default();
        let old = match policy.clone() {
            Some(policy) => namespace.policies.insert(key.name.clone(), policy),
            None => namespace.policies.remove(&key.name),
        };
        if old != policy && !self.subscribers.is_empty() {
            let pods = old
                .iter()
                .chain(&policy)
                .flat_map(|it| namespace.pods.selected(&it.pods));
            self.pending
                .stale
                .extend(pods.map(|it| (it.node.clone(), key.namespace.clone())));
        }
        self.forget_if_empty(&key.namespace);
    }

    fn forget_if_empty(&mut self, name: &str) {
        let is_empty = |it: &Namespace| {
            it.labels.is_none() && it.policies.is_empty() && it.pods.by_name.is_empty()
        };
        if self.namespaces.get(name).is_some_and(is_empty) {
            self.namespaces.remove(name);
        }
    }

    /// Sends a node the difference between the groups that it has for a namespace and those that it needs.
    fn refresh(&mut self, node: &Node, namespace: &str) {
        let Some(known) = self.subscribers.get_mut(node) else {
            return;
        };
        let old = known.remove(namespace).unwrap_or_default();
        let new = self.acquire_all(node, namespace);
        for (key, outcome) in &new {
            if let Err(limit) = outcome {
                self.release(node, key);
                if old.get(key) != Some(outcome) {
                    self.pending
                        .send(node, Message::Refuse(key.1.clone(), *limit).encode());
                }
            }
        }
        for key in old.into_keys().filter(|it| !new.contains_key(it)) {
            self.release(node, &key);
            self.pending.send(node, Message::Drop(key.1).encode());
        }
        if !new.is_empty() {
            self.subscribers
                .entry(node.clone())
                .or_default()
                .insert(namespace.to_owned(), new);
        }
    }

    /// Takes the smallest policies first, as the node does.
    fn acquire_all(&mut self, node: &Node, name: &str) -> Needs {
        let (mut needs, mut budget) = (Needs::new(), Budget::default());
        let Some(namespace) = self.namespaces.get(name) else {
            return needs;
        };
        let local = namespace.pods.on_node(node);
        let applies =
            |policy: &&Arc<Policy>| local.iter().any(|it| selects(&policy.pods, &it.labels));
        let mut policies: Vec<_> = namespace
            .policies
            .values()
            .filter(applies)
            .cloned()
            .collect();
        policies.sort_by_cached_key(|it| it.size());
        for policy in policies {
            for spec in GroupSpec::of_policy(&policy) {
                // The node counts these itself.
                if budget.spend(Limit::Groups, 1).is_err() {
                    return needs;
                }
                let scope = spec
                    .selection
                    .namespaces
                    .as_ref()
                    .map_or(name, |_| ALL_NAMESPACES);
                let need = needs.entry((scope.to_owned(), spec.id(name)));
                if need
                    .or_insert_with_key(|key| self.acquire(node, name, key, spec, &mut budget))
                    .is_err()
                {
                    break;
                }
            }
        }
        needs
    }

    /// Adds a node to a group, and creates that if needed. After an error the caller releases it.
    fn acquire(
        &mut self,
        node: &Node,
        owner: &str,
        (scope, id): &(String, String),
        spec: GroupSpec,
        budget: &mut Budget,
    ) -> Result<(), Limit> {
        let covered: Vec<&Namespace> = match &spec.selection.namespaces {
            None => self.namespaces.get(owner).into_iter().collect(),
            Some(selector) => {
                budget.spend(Limit::Comparisons, selector.terms * self.namespaces.len())?;
                self.namespaces
                    .values()
                    .filter(|it| covers(&spec, it.labels.as_deref()))
                    .collect()
            }
        };
        let candidates: usize = covered.iter().map(|it| it.pods.by_name.len()).sum();
        budget.spend(Limit::Comparisons, spec.selection.pods.terms * candidates)?;
        let groups = self.groups.entry(scope.clone()).or_default();
        let group = groups.entry(id.clone()).or_insert_with(|| {
            let mut counted = Counted::default();
            for member in members(
                &spec,
                covered.iter().flat_map(|it| it.pods.by_name.values()),
            ) {
                counted.add(member);
            }
            Group {
                id: id.clone(),
                owner: owner.to_owned(),
                spec,
                checked_size: counted.0.len(),
                members: counted,
                snapshot: None,
                nodes: HashSet::new(),
            }
        });
        budget.spend(Limit::Members, group.members.0.len())?;
        if group.nodes.insert(node.clone()) {
            let encode =
                || Message::Set(id.clone(), group.members.0.keys().copied().collect()).encode();
            self.pending
                .send(node, group.snapshot.get_or_insert_with(encode).clone());
        }
        Ok(())
    }

    fn release(&mut self, node: &str, (scope, id): &(String, String)) {
        let Some(groups) = self.groups.get_mut(scope) else {
            return;
        };
        if let Some(group) = groups.get_mut(id) {
            group.nodes.remove(node);
            if group.nodes.is_empty() {
                groups.remove(id);
            }
        }
        if groups.is_empty() {
            self.groups.remove(scope);
        }
    }
}

impl Group {
    fn update(&mut self, mut added: Vec<Member>, mut removed: Vec<Member>, pending: &mut Pending) {
        added.retain(|it| self.members.add(*it));
        removed.retain(|it| self.members.remove(*it));
        let added = (!added.is_empty()).then(|| Message::Add(self.id.clone(), added));
        let removed = (!removed.is_empty()).then(|| Message::Remove(self.id.clone(), removed));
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

impl Pending {
    fn send(&mut self, node: &Node, line: Bytes) {
        self.lines.entry(node.clone()).or_default().push(line);
    }
}

/// Whether a group takes pods from a namespace of its scope that has these labels.
fn covers(spec: &GroupSpec, labels: Option<&Labels>) -> bool {
    let selector = spec.selection.namespaces.as_ref();
    selector.is_none_or(|selector| labels.is_some_and(|it| selects(selector, it)))
}

fn members<'a>(spec: &GroupSpec, pods: impl IntoIterator<Item = &'a Pod>) -> Vec<Member> {
    let selected = pods
        .into_iter()
        .filter(|it| selects(&spec.selection.pods, &it.template.labels));
    selected
        .flat_map(|it| spec.members(&it.ips, &it.template.ports))
        .collect()
}
