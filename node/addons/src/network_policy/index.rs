//! Computes the policies and address groups that each subscribed node needs, and their changes. It does no I/O.
//!
//! A node needs the policies that select a pod which is bound to it, and their groups. It gets a new group before the
//! policy that uses it, and loses it after that policy.

mod anchors;
mod groups;
mod namespace;
mod pending;
mod pods;
#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use reconcile::informer::Key;

use super::assignment::Placed;
use super::budget::{Budget, Limit};
use super::group::{GroupSpec, Message};
use super::model::{Labels, PodInfo, Policy};
use groups::LiveGroups;
use namespace::Namespace;
use pending::{Node, Pending};

/// The ID of each group that a node needs for the policies of one namespace, and whether it gets it.
type Needs = HashMap<Box<str>, Result<(), Limit>>;

#[derive(Default)]
pub(super) struct Index {
    namespaces: HashMap<String, Namespace>,
    groups: LiveGroups,
    /// What each node has got, by namespace.
    subscribers: HashMap<Node, HashMap<String, Sent>>,
    pending: Pending,
}

#[derive(Default)]
struct Sent {
    placed: Placed,
    needs: Needs,
}

impl Index {
    /// Starts a node's stream from the beginning.
    pub(super) fn subscribe(&mut self, node: &Node) {
        self.unsubscribe(node);
        self.subscribers.insert(node.clone(), HashMap::new());
        let used = self
            .namespaces
            .iter()
            .filter(|it| it.1.pods.on_node(node).next().is_some());
        for namespace in used.map(|it| it.0.clone()).collect::<Vec<_>>() {
            self.refresh(node, &namespace);
        }
        self.pending.send(node, Message::Synced.encode());
    }

    pub(super) fn unsubscribe(&mut self, node: &str) {
        if let Some(sent) = self.subscribers.remove(node) {
            for id in sent.values().flat_map(|it| it.needs.keys()) {
                self.groups.release(node, id);
            }
        }
        self.pending.lines.remove(node);
    }

    /// Whether [`Self::take_lines`] will decide which policies select a pod.
    pub(super) fn has_undecided(&self) -> bool {
        !self.pending.stale.is_empty()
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
        if !matches!((&old, &new), (Some(old), Some(new)) if old.is_placed_like(new)) {
            let served = old
                .iter()
                .chain(&new)
                .filter(|it| self.subscribers.contains_key(&it.node));
            self.pending
                .stale
                .extend(served.map(|it| (it.node.clone(), key.namespace.clone())));
        }
        let old = old.as_ref().filter(|it| !it.ips.is_empty());
        let new = new.as_ref().filter(|it| !it.ips.is_empty());
        if old != new {
            let labels = namespace.labels.as_deref();
            self.groups
                .update_pod(&key.namespace, labels, old, new, &mut self.pending);
        }
        self.forget_if_empty(&key.namespace);
    }

    pub(super) fn set_namespace(&mut self, name: &str, labels: Option<Arc<Labels>>) {
        let namespace = self.namespaces.entry(name.to_owned()).or_default();
        let old = std::mem::replace(&mut namespace.labels, labels);
        self.groups
            .update_namespace(namespace, old.as_deref(), &mut self.pending);
        self.forget_if_empty(name);
    }

    pub(super) fn set_policy(&mut self, key: &Key, policy: Option<Arc<Policy>>) {
        let namespace = self.namespaces.entry(key.namespace.clone()).or_default();
        let old = namespace.set_policy(&key.name, policy.clone());
        if old != policy && !self.subscribers.is_empty() {
            for version in old.into_iter().chain(policy) {
                let pods = namespace.pods.selected(&version.pods);
                self.pending
                    .stale
                    .extend(pods.map(|it| (it.node.clone(), key.namespace.clone())));
            }
        }
        self.forget_if_empty(&key.namespace);
    }

    fn forget_if_empty(&mut self, name: &str) {
        if self.namespaces.get(name).is_some_and(Namespace::is_empty) {
            self.namespaces.remove(name);
        }
    }

    /// Sends a node the difference between what it has for a namespace and what it needs.
    fn refresh(&mut self, node: &Node, namespace: &str) {
        let Some(mut sent) = self.subscribers.remove(node) else {
            return;
        };
        let old = sent.remove(namespace).unwrap_or_default();
        let placed = self
            .namespaces
            .get(namespace)
            .map(|it| it.placed_on(node))
            .unwrap_or_default();
        let needs = self.acquire(node, namespace, &placed);
        for (id, outcome) in &needs {
            if let Err(limit) = outcome {
                self.groups.release(node, id);
                if old.needs.get(id) != Some(outcome) {
                    self.pending
                        .send(node, Message::Refuse(id.to_string(), *limit).encode());
                }
            }
        }
        self.send_policies(node, namespace, &old.placed, &placed);
        for id in old.needs.into_keys().filter(|it| !needs.contains_key(it)) {
            self.groups.release(node, &id);
            self.pending.send(node, Message::Drop(id.into()).encode());
        }
        if !placed.pods.is_empty() {
            sent.insert(namespace.to_owned(), Sent { placed, needs });
        }
        self.subscribers.insert(node.clone(), sent);
    }

    fn send_policies(&mut self, node: &Node, namespace: &str, old: &Placed, new: &Placed) {
        let pods = new.changes_since(old);
        let mut has_changed = !pods.is_empty();
        for (name, policy) in &new.policies {
            if old
                .policies
                .get(name)
                .is_none_or(|it| it.line != policy.line)
            {
                self.pending.send(node, policy.line.clone());
                has_changed = true;
            }
        }
        if has_changed {
            self.pending
                .send(node, Message::Assign(namespace.to_owned(), pods).encode());
        }
    }

    /// Adds a node to the groups of its policies. It takes the smallest policies first, as the node does.
    fn acquire(&mut self, node: &Node, namespace: &str, placed: &Placed) -> Needs {
        let mut needs = Needs::new();
        let mut budget = Budget::default();
        let mut policies: Vec<_> = placed.policies.iter().collect();
        policies.sort_by_cached_key(|(name, policy)| (policy.size(), *name));
        for (_, policy) in policies {
            for spec in GroupSpec::of_policy(policy) {
                // The node counts these itself.
                if budget.spend(Limit::Groups, 1).is_err() {
                    return needs;
                }
                let outcome = needs.entry(spec.id(namespace).into()).or_insert_with(|| {
                    let group =
                        self.groups
                            .obtain(namespace, spec, &self.namespaces, &mut budget)?;
                    group.join(node, &mut budget, &mut self.pending)
                });
                if outcome.is_err() {
                    break;
                }
            }
        }
        needs
    }
}
