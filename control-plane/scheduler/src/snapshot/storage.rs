//! The scheduler's cache of PVs, PVCs and StorageClasses, with assumed bindings that the API server does not have yet.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use super::Csi;
use crate::view::Pod;
use crate::view::storage::{Claim, Class, Volume};

/// The namespace and name of a PVC.
type Key = (String, String);

/// The cached PVs, PVCs and StorageClasses, with assumed bindings.
#[derive(Debug, Default)]
pub struct Storage {
    /// The PVCs, by namespace and name.
    pub claims: HashMap<Key, Arc<Claim>>,
    /// The volumes, by name.
    pub volumes: BTreeMap<String, Arc<Volume>>,
    /// The classes, by name.
    pub classes: HashMap<String, Arc<Class>>,
    pub(crate) csi: Csi,
    /// How many pods on nodes use a claim.
    used: HashMap<Key, u32>,
    /// Assumed bindings: the PVC's UID, by PV name.
    given: HashMap<String, String>,
    /// Assumed selected nodes, by the PVC's UID.
    chosen: HashMap<String, String>,
}

impl Storage {
    /// Looks up a PVC.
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

    /// Whether a PV is assumed to be bound to another PVC.
    #[must_use]
    pub(crate) fn is_assumed_for_other(&self, volume: &Volume, claim: &Claim) -> bool {
        self.given
            .get(&volume.name)
            .is_some_and(|uid| *uid != claim.uid)
    }

    /// The selected node of a PVC, if it has one.
    #[must_use]
    pub fn node_of<'a>(&'a self, claim: &'a Claim) -> Option<&'a str> {
        claim
            .node
            .as_deref()
            .or_else(|| self.chosen.get(&claim.uid).map(String::as_str))
    }

    /// Assumes a PV's binding to a PVC, or forgets it.
    pub(crate) fn assume_binding(&mut self, volume: &str, claim: Option<&Claim>) {
        match claim {
            Some(claim) => drop(self.given.insert(volume.to_owned(), claim.uid.clone())),
            None => drop(self.given.remove(volume)),
        }
    }

    /// Assumes a PVC's selected node, or forgets it.
    pub fn choose(&mut self, claim: &Claim, node: Option<&str>) {
        match node {
            Some(node) => drop(self.chosen.insert(claim.uid.clone(), node.to_owned())),
            None => drop(self.chosen.remove(&claim.uid)),
        }
    }
}
