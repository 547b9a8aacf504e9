//! The garbage collector's owner-dependent graph, without I/O: informer events go in, work items come out.
//!
//! An owner that is referenced but not yet observed is a virtual node, with the identity that the first dependent gives
//! it. It becomes real when it is observed, and is removed when a live read shows that it is absent. An ownerReference
//! may have the wrong kind, name or namespace, so the absence of one identity says nothing about others with the same
//! UID.
//!
//! Source of the rules: Kubernetes, `pkg/controller/garbagecollector/graph_builder.go`.

mod partition;
#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, HashMap};

use super::identity::{Identity, Observed, Owner, References, Uid};
use partition::{alternate, partition};

/// A work item that a graph update results in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    /// Check whether the object should be deleted.
    Examine(Uid),
    /// As `Examine`, with backoff.
    ExamineLater(Uid),
    /// Remove the ownerReferences to the object from its dependents.
    Orphan(Uid),
    /// Add this to the cache of absent owners.
    Absent(Identity),
    /// Report that the dependent references an owner in another namespace.
    InvalidNamespace { dependent: Identity, owner: Owner },
}

/// An object in the graph, with its owners and dependents.
#[derive(Clone, Debug)]
pub(crate) struct Node {
    pub(crate) identity: Identity,
    pub(crate) owners: References,
    pub(crate) dependents: BTreeSet<Uid>,
    pub(crate) deleting: bool,
    /// It waits for its dependents to be deleted.
    pub(crate) deletes_dependents: bool,
    /// It has been referenced but not observed.
    pub(crate) is_virtual: bool,
    /// As last observed: it is being deleted with the `orphan` finalizer, or with `foregroundDeletion`.
    orphans: bool,
    foreground: bool,
}

impl Node {
    fn named(identity: Identity) -> Self {
        Self {
            identity,
            owners: References::default(),
            dependents: BTreeSet::new(),
            deleting: false,
            deletes_dependents: false,
            is_virtual: true,
            orphans: false,
            foreground: false,
        }
    }
}

/// The owner-dependent graph, by UID.
#[derive(Debug, Default)]
pub(crate) struct Graph {
    /// Boxed, since up to half of the table is unused.
    nodes: HashMap<Uid, Box<Node>>,
}

impl Graph {
    /// The node of a UID.
    pub(crate) fn node(&self, uid: &str) -> Option<&Node> {
        self.nodes.get(uid).map(Box::as_ref)
    }

    /// The dependents of a node.
    pub(crate) fn dependents<'a>(&'a self, node: &'a Node) -> impl Iterator<Item = &'a Node> {
        node.dependents.iter().filter_map(|uid| self.node(uid))
    }

    /// The dependents with `blockOwnerDeletion`.
    pub(crate) fn blocking<'a>(&'a self, node: &'a Node) -> impl Iterator<Item = &'a Node> {
        self.dependents(node).filter(|dependent| {
            let references = dependent.owners.to(&node.identity.uid);
            references.iter().any(|reference| reference.blocks)
        })
    }

    /// Whether an object and all its owners have been observed, and none of them is being deleted. It needs no live read,
    /// since any change of that has it examined again.
    pub(crate) fn is_anchored(&self, node: &Node) -> bool {
        let is_alive = |node: &Node| !node.is_virtual && !node.deleting;
        let is_solid = |reference: &Owner| {
            self.node(&reference.uid).is_some_and(|owner| {
                let namespace = &owner.identity.namespace;
                let is_in_scope = namespace.is_empty() || *namespace == node.identity.namespace;
                is_alive(owner) && is_in_scope && reference.names(&owner.identity)
            })
        };
        is_alive(node) && node.owners.iter().all(is_solid)
    }

    /// The objects that wait for their dependents, or have an owner that is not known to exist. A resync examines only
    /// these, since each costs requests.
    pub(crate) fn unsettled(&self) -> Vec<Uid> {
        let is_missing = |owner: &Owner| self.node(&owner.uid).is_none_or(|it| it.is_virtual);
        self.uids_where(|node| node.foreground || node.owners.iter().any(is_missing))
    }

    /// The objects whose dependents have yet to be orphaned.
    pub(crate) fn orphaning(&self) -> Vec<Uid> {
        self.uids_where(|node| node.orphans)
    }

    fn uids_where(&self, wanted: impl Fn(&Node) -> bool) -> Vec<Uid> {
        let found = self.nodes.iter().filter(|(_, node)| wanted(node));
        found.map(|(uid, _)| uid.clone()).collect()
    }

    /// Handles an object that was added or updated.
    pub(crate) fn observe(&mut self, observed: &Observed) -> Vec<Effect> {
        let mut effects = Vec::new();
        let uid = observed.identity.uid.clone();
        if self.nodes.contains_key(&uid) {
            self.make_real(&observed.identity, &mut effects);
            self.update_owners(observed, &mut effects);
        } else {
            self.nodes.insert(
                uid.clone(),
                Box::new(Node {
                    owners: self.shared(&observed.owners),
                    is_virtual: false,
                    ..Node::named(observed.identity.clone())
                }),
            );
            self.add_to_owners(&observed.identity, &observed.owners, &mut effects);
        }
        self.note_transitions(observed, &mut effects);
        effects
    }

    /// Handles a deletion that an informer reported.
    pub(crate) fn observe_deletion(&mut self, identity: &Identity) -> Vec<Effect> {
        let mut effects = Vec::new();
        if self.nodes.contains_key(&identity.uid) {
            self.make_real(identity, &mut effects);
            self.remove(identity, &mut effects);
        }
        effects
    }

    /// Handles a live read that found no object with this identity.
    pub(crate) fn absent(&mut self, identity: &Identity) -> Vec<Effect> {
        let mut effects = Vec::new();
        let Some(node) = self.nodes.get(&identity.uid) else {
            return effects;
        };
        let (matching, others) = partition(self.dependents(node), identity);
        let matching: Vec<Uid> = matching
            .iter()
            .map(|node| node.identity.uid.clone())
            .collect();
        if node.is_virtual && others.is_empty() || !node.is_virtual && node.identity == *identity {
            self.remove(identity, &mut effects);
            return effects;
        }
        let replacement = if node.is_virtual && node.identity == *identity {
            alternate(&others, identity)
        } else {
            None
        };
        if !matching.is_empty() {
            effects.push(Effect::Absent(identity.clone()));
            effects.extend(matching.into_iter().map(Effect::Examine));
        }
        if let Some(replacement) = replacement
            && let Some(node) = self.nodes.get_mut(&identity.uid)
        {
            node.identity = replacement;
            effects.push(Effect::ExamineLater(identity.uid.clone()));
        }
        effects
    }

    /// Returns a sibling's list of owners if it is equal, so that replicas keep one copy.
    fn shared(&self, owners: &References) -> References {
        let owner = owners.first().and_then(|it| self.node(&it.uid));
        let sibling = owner.and_then(|it| self.dependents(it).next());
        let equal = sibling.map(|it| &it.owners).filter(|it| *it == owners);
        equal.unwrap_or(owners).clone()
    }

    /// Makes a virtual node real. Its identity may differ from the one that dependents gave it.
    fn make_real(&mut self, identity: &Identity, effects: &mut Vec<Effect>) {
        let Some(node) = self.nodes.get(&identity.uid) else {
            return;
        };
        if !node.is_virtual {
            return;
        }
        if node.identity != *identity {
            let (_, others) = partition(self.dependents(node), identity);
            for dependent in others {
                let cross_namespace = !identity.namespace.is_empty()
                    && dependent.identity.namespace != identity.namespace;
                if cross_namespace {
                    effects.extend(invalid_namespace(dependent, &identity.uid));
                }
                effects.push(Effect::Examine(dependent.identity.uid.clone()));
            }
        }
        if let Some(node) = self.nodes.get_mut(&identity.uid) {
            node.identity = identity.clone();
            node.is_virtual = false;
        }
    }

    fn update_owners(&mut self, observed: &Observed, effects: &mut Vec<Effect>) {
        let Some(node) = self.nodes.get_mut(&observed.identity.uid) else {
            return;
        };
        if node.owners == observed.owners {
            return;
        }
        let old = std::mem::replace(&mut node.owners, observed.owners.clone());
        // Of several references with one UID the last counts, as in Kubernetes.
        let before: HashMap<&str, &Owner> = old.iter().map(|owner| (&*owner.uid, owner)).collect();
        let after: HashMap<&str, &Owner> = observed
            .owners
            .iter()
            .map(|owner| (&*owner.uid, owner))
            .collect();
        for owner in &*old {
            let unblocked = after.get(&*owner.uid).is_none_or(|new| !new.blocks);
            if owner.blocks && unblocked && self.nodes.contains_key(&owner.uid) {
                effects.push(Effect::Examine(owner.uid.clone()));
            }
        }
        let added: Vec<Owner> = observed
            .owners
            .iter()
            .filter(|owner| !before.contains_key(&*owner.uid))
            .cloned()
            .collect();
        self.add_to_owners(&observed.identity, &added, effects);
        for owner in old.iter().filter(|owner| !after.contains_key(&*owner.uid)) {
            self.forget_dependent(&owner.uid, &observed.identity.uid);
        }
    }

    fn add_to_owners(&mut self, dependent: &Identity, owners: &[Owner], effects: &mut Vec<Effect>) {
        let mut has_invalid_owner = false;
        for owner in owners {
            let is_new = !self.nodes.contains_key(&owner.uid);
            let node = self
                .nodes
                .entry(owner.uid.clone())
                .or_insert_with(|| Box::new(Node::named(owner.within(&dependent.namespace))));
            node.dependents.insert(dependent.uid.clone());
            if is_new {
                effects.push(Effect::Examine(owner.uid.clone()));
                continue;
            }
            let namespace = &node.identity.namespace;
            let elsewhere = *namespace != dependent.namespace;
            if !namespace.is_empty() && elsewhere {
                if !node.is_virtual {
                    effects.push(Effect::InvalidNamespace {
                        dependent: dependent.clone(),
                        owner: owner.clone(),
                    });
                }
                has_invalid_owner = true;
            } else if !owner.names(&node.identity) {
                has_invalid_owner = true;
            } else if elsewhere && node.is_virtual {
                // A cluster-scoped dependent created the virtual node, so its namespace is unknown.
                has_invalid_owner = true;
            }
        }
        if has_invalid_owner {
            effects.push(Effect::Examine(dependent.uid.clone()));
        }
    }

    fn note_transitions(&mut self, observed: &Observed, effects: &mut Vec<Effect>) {
        let Some(node) = self.nodes.get_mut(&observed.identity.uid) else {
            return;
        };
        node.deleting |= observed.deleting;
        let orphans = observed.deleting && observed.orphan;
        let foreground = observed.deleting && observed.foreground;
        let starts_orphaning = orphans && !node.orphans;
        let starts_foreground = foreground && !node.foreground;
        node.orphans = orphans;
        node.foreground = foreground;
        if starts_orphaning {
            effects.push(Effect::Orphan(observed.identity.uid.clone()));
        } else if starts_foreground {
            node.deletes_dependents = true;
            effects.extend(node.dependents.iter().cloned().map(Effect::Examine));
            effects.push(Effect::Examine(observed.identity.uid.clone()));
        }
    }

    fn remove(&mut self, identity: &Identity, effects: &mut Vec<Effect>) {
        let Some(node) = self.nodes.remove(&identity.uid) else {
            return;
        };
        for owner in &*node.owners {
            self.forget_dependent(&owner.uid, &identity.uid);
        }
        if !node.dependents.is_empty() {
            effects.push(Effect::Absent(identity.clone()));
        }
        effects.extend(node.dependents.iter().cloned().map(Effect::Examine));
        for owner in &*node.owners {
            let waits = |owner: &Node| owner.deletes_dependents;
            if self.node(&owner.uid).is_some_and(waits) {
                effects.push(Effect::Examine(owner.uid.clone()));
            }
        }
    }

    fn forget_dependent(&mut self, owner: &str, dependent: &str) {
        if let Some(owner) = self.nodes.get_mut(owner) {
            owner.dependents.remove(dependent);
        }
    }
}

fn invalid_namespace(dependent: &Node, owner: &str) -> Option<Effect> {
    let owner = dependent.owners.to(owner).first()?;
    Some(Effect::InvalidNamespace {
        dependent: dependent.identity.clone(),
        owner: owner.clone(),
    })
}
