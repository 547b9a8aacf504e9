//! An index of scheduled pods grouped into families with the same labels and affinity terms, so that inter-pod affinity
//! and topology spread evaluate a selector once for all replicas of a workload.

use std::collections::HashMap;
use std::sync::Arc;

use crate::view::affinity::Family;

/// Pod counts by node slot.
type SlotCounts = Vec<(usize, u32)>;
type Counted = HashMap<Arc<Family>, SlotCounts>;

/// Pod counts by family and node slot.
#[derive(Debug, Default)]
pub struct Families {
    by_namespace: HashMap<String, Counted>,
    /// A second index of the families that have affinity or anti-affinity terms.
    with_affinity: Counted,
}

impl Families {
    /// Counts one more pod of a family on a slot.
    pub(super) fn add(&mut self, family: &Arc<Family>, slot: usize) {
        if !self.by_namespace.contains_key(&family.namespace) {
            self.by_namespace
                .insert(family.namespace.clone(), Counted::new());
        }
        if let Some(counted) = self.by_namespace.get_mut(&family.namespace) {
            add(counted, family, slot);
        }
        if !family.terms.is_empty() {
            add(&mut self.with_affinity, family, slot);
        }
    }

    /// Counts one pod of a family less on a slot.
    pub(super) fn remove(&mut self, family: &Arc<Family>, slot: usize) {
        if let Some(counted) = self.by_namespace.get_mut(&family.namespace) {
            remove(counted, family, slot);
            if counted.is_empty() {
                self.by_namespace.remove(&family.namespace);
            }
        }
        if !family.terms.is_empty() {
            remove(&mut self.with_affinity, family, slot);
        }
    }

    /// All groups of similar pods, with their pod counts by node slot.
    pub fn all(&self) -> impl Iterator<Item = (&Family, &[(usize, u32)])> {
        self.by_namespace.values().flat_map(each)
    }

    /// Those of a namespace.
    pub fn within(&self, namespace: &str) -> impl Iterator<Item = (&Family, &[(usize, u32)])> {
        self.by_namespace.get(namespace).into_iter().flat_map(each)
    }

    /// The families that have affinity or anti-affinity terms.
    pub fn with_affinity(&self) -> impl Iterator<Item = (&Family, &[(usize, u32)])> {
        each(&self.with_affinity)
    }
}

fn each(counted: &Counted) -> impl Iterator<Item = (&Family, &[(usize, u32)])> {
    counted
        .iter()
        .map(|(family, slot_counts)| (&**family, &slot_counts[..]))
}

fn add(counted: &mut Counted, family: &Arc<Family>, slot: usize) {
    let slot_counts = counted.entry(family.clone()).or_default();
    match slot_counts.binary_search_by_key(&slot, |slot_count| slot_count.0) {
        Ok(at) => slot_counts[at].1 += 1,
        Err(at) => slot_counts.insert(at, (slot, 1)),
    }
}

fn remove(counted: &mut Counted, family: &Arc<Family>, slot: usize) {
    let Some(slot_counts) = counted.get_mut(family) else {
        return;
    };
    if let Ok(at) = slot_counts.binary_search_by_key(&slot, |slot_count| slot_count.0) {
        slot_counts[at].1 -= 1;
        if slot_counts[at].1 == 0 {
            slot_counts.remove(at);
        }
    }
    if slot_counts.is_empty() {
        counted.remove(family);
    }
}
