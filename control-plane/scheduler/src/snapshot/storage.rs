//! The scheduler's cache of PVs, PVCs and StorageClasses, with assumed bindings that the API server does not have yet.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use crate::view::Pod;
use crate::view::storage::{Claim, Class, Volume};

/// Namespace and name.
type Key = (String, String);

/// See the module.
#[derive(Debug, Default)]
pub struct Storage {
    /// The claims.
    pub claims: HashMap<Key, Arc<Claim>>,
    /// The volumes, by name.
    pub volumes: BTreeMap<String, Arc<Volume>>,
    /// The classes, by name.
    pub classes: HashMap<String, Arc<Class>>,
    /// How many pods on nodes use a claim.
    used: HashMap<Key, u32>,
    /// Volumes that have been given to claims, by name, with the claim's identity.
    given: HashMap<String, String>,
    /// Nodes that have been chosen for claims, by the claim's identity.
    chosen: HashMap<String, String>,
}

impl Storage {
    /// A claim.
    #[must_use]
    pub fn claim(&self, namespace: &str, name: &str) -> Option<&Arc<Claim>> {
        self.claims.get(&(namespace.to_owned(), name.to_owned()))
    }

    /// How many pods on nodes use a claim.
    #[must_use]
    pub fn users(&self, namespace: &str, name: &str) -> u32 {
        let key = (namespace.to_owned(), name.to_owned());
        self.used.get(&key).copied().unwrap_or(0)
    }

    pub(super) fn uses(&mut self, pod: &Pod, starts: bool) {
        for claim in &pod.claims {
            let key = (pod.namespace().to_owned(), claim.name.clone());
            if starts {
                *self.used.entry(key).or_default() += 1;
            } else if let Some(count) = self.used.get_mut(&key) {
                *count -= 1;
                if *count == 0 {
                    self.used.remove(&key);
                }
            }
        }
    }

    /// Whether a volume has been given to another claim.
    #[must_use]
    pub fn is_given_away(&self, volume: &Volume, claim: &Claim) -> bool {
        self.given
            .get(&volume.name)
            .is_some_and(|uid| *uid != claim.uid)
    }

    /// The node that a claim is wanted on, if one has been chosen.
    #[must_use]
    pub fn node_of<'a>(&'a self, claim: &'a Claim) -> Option<&'a str> {
        claim
            .node
            .as_deref()
            .or_else(|| self.chosen.get(&claim.uid).map(String::as_str))
    }

    /// A volume is given to a claim, or is so no more.
    pub fn give(&mut self, volume: &str, claim: Option<&Claim>) {
        match claim {
            Some(claim) => drop(self.given.insert(volume.to_owned(), claim.uid.clone())),
            None => drop(self.given.remove(volume)),
        }
    }

    /// A claim is wanted on a node, or is so no more.
    pub fn choose(&mut self, claim: &Claim, node: Option<&str>) {
        match node {
            Some(node) => drop(self.chosen.insert(claim.uid.clone(), node.to_owned())),
            None => drop(self.chosen.remove(&claim.uid)),
        }
    }
}
