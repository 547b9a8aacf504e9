//! InterPodAffinity filter: the pod's required affinity and anti-affinity, and the anti-affinity of existing pods.

use std::sync::Arc;

use crate::plugin::{Check, Unschedulable};
use crate::snapshot::{Column, NodeInfo, Snapshot};
use crate::view::Pod;
use crate::view::affinity::{Family, Term};

/// The InterPodAffinity filter for one pod, with matching pods counted by topology domain.
#[derive(Clone)]
pub(super) struct AffinityFilter<'a> {
    pod: &'a Pod,
    world: &'a Snapshot,
    /// For each affinity term, the pods that match all affinity terms.
    near: Vec<Tally>,
    /// For each anti-affinity term, the pods that match it.
    apart: Vec<Tally>,
    /// The existing pods whose anti-affinity matches this pod, by topology key.
    against: Vec<(String, Tally)>,
}

/// Pod counts by topology domain.
#[derive(Clone)]
struct Tally {
    column: Arc<Column>,
    counts: Vec<i64>,
}

impl Tally {
    fn new(world: &Snapshot, label: &str) -> Self {
        let column = world.column(label);
        Self {
            counts: vec![0; column.bound()],
            column,
        }
    }

    fn add(&mut self, slot: usize, by: i64) {
        if let Some(part) = self.column.value(slot) {
            self.counts[part] += by;
        }
    }

    fn has(&self, slot: usize) -> bool {
        self.column
            .value(slot)
            .is_some_and(|part| self.counts[part] > 0)
    }

    fn is_empty(&self) -> bool {
        self.counts.iter().all(|count| *count == 0)
    }
}

impl<'a> AffinityFilter<'a> {
    /// `None` if no term applies.
    pub(super) fn new(pod: &'a Pod, world: &'a Snapshot) -> Option<Self> {
        let terms = &pod.family.terms;
        let tallies = |terms: &[Term]| {
            let tally = |term: &Term| Tally::new(world, &term.topology);
            terms.iter().map(tally).collect::<Vec<Tally>>()
        };
        let mut all = Self {
            pod,
            world,
            near: tallies(&terms.near),
            apart: tallies(&terms.apart),
            against: Vec::new(),
        };
        let is_asking = !terms.near.is_empty() || !terms.apart.is_empty();
        if is_asking {
            for (family, places) in world.families.all() {
                all.add_wanted(family, places);
            }
        }
        for (family, places) in world.families.wishing() {
            all.add_against(family, places);
        }
        (is_asking || !all.against.is_empty()).then_some(all)
    }

    fn add_wanted(&mut self, family: &Family, places: &[(usize, u32)]) {
        let terms = &self.pod.family.terms;
        let selects = |term: &Term| term.selects(family, &self.world.namespaces);
        let add = |tally: &mut Tally| {
            for (slot, count) in places {
                tally.add(*slot, i64::from(*count));
            }
        };
        if !terms.near.is_empty() && terms.near.iter().all(selects) {
            self.near.iter_mut().for_each(add);
        }
        for (term, tally) in terms.apart.iter().zip(&mut self.apart) {
            if selects(term) {
                add(tally);
            }
        }
    }

    fn add_against(&mut self, family: &Family, places: &[(usize, u32)]) {
        for term in &family.terms.apart {
            if term.selects(&self.pod.family, &self.world.namespaces) {
                let tally = self.tally_against(&term.topology);
                for (slot, count) in places {
                    tally.add(*slot, i64::from(*count));
                }
            }
        }
    }

    fn tally_against(&mut self, label: &str) -> &mut Tally {
        let at = self.against.iter().position(|(known, _)| known == label);
        let at = at.unwrap_or_else(|| {
            let tally = Tally::new(self.world, label);
            self.against.push((label.to_owned(), tally));
            self.against.len() - 1
        });
        &mut self.against[at].1
    }

    /// Whether the required affinity is met. The first pod of a group with affinity to itself has no match yet.
    fn has_company(&self, host: &NodeInfo) -> bool {
        let is_placed = |tally: &Tally| tally.column.value(host.slot).is_some();
        if !self.near.iter().all(is_placed) {
            return false;
        }
        if self.near.iter().all(|tally| tally.has(host.slot)) {
            return true;
        }
        let terms = &self.pod.family.terms.near;
        let mut terms = terms.iter();
        self.near.iter().all(Tally::is_empty)
            && terms.all(|term| term.selects(&self.pod.family, &self.world.namespaces))
    }
}

impl<'a> Check<'a> for AffinityFilter<'a> {
    fn fits(&self, host: &NodeInfo) -> Result<(), Unschedulable> {
        if !self.has_company(host) {
            return Err(Unschedulable::lasting(
                "node(s) didn't match pod affinity rules",
            ));
        }
        if self.apart.iter().any(|tally| tally.has(host.slot)) {
            return Err(Unschedulable::passing(
                "node(s) didn't match pod anti-affinity rules",
            ));
        }
        if self.against.iter().any(|(_, tally)| tally.has(host.slot)) {
            return Err(Unschedulable::passing(
                "node(s) didn't satisfy existing pods anti-affinity rules",
            ));
        }
        Ok(())
    }

    fn count(&mut self, other: &Pod, host: &NodeInfo, by: i64) {
        let namespaces = &self.world.namespaces;
        let terms = &self.pod.family.terms;
        let selects = |term: &Term| term.selects(&other.family, namespaces);
        if !terms.near.is_empty() && terms.near.iter().all(selects) {
            self.near
                .iter_mut()
                .for_each(|tally| tally.add(host.slot, by));
        }
        for (term, tally) in terms.apart.iter().zip(&mut self.apart) {
            if selects(term) {
                tally.add(host.slot, by);
            }
        }
        for term in &other.family.terms.apart {
            if term.selects(&self.pod.family, namespaces) {
                self.tally_against(&term.topology).add(host.slot, by);
            }
        }
    }

    fn copy(&self) -> Box<dyn Check<'a> + 'a> {
        Box::new(self.clone())
    }
}
