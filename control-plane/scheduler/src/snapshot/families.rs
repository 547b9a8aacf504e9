//! An index of scheduled pods grouped into families with the same labels and affinity terms, so that inter-pod affinity
//! and topology spread evaluate a selector once for all replicas of a workload.

#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::sync::Arc;

use api::selector::LabelSelector;
use slab::Slab;

use super::label_index::{LabelIndex, Tag};
use crate::view::affinity::{Family, Term};
use crate::view::selects;

/// A family with its pod counts by node slot.
type Counts<'a> = (&'a Family, &'a [(usize, u32)]);

/// Pod counts by family and node slot.
#[derive(Debug, Default)]
pub struct Families {
    groups: Slab<Group>,
    ids: HashMap<Arc<Family>, usize>,
    /// Each family under all its own tags.
    by_label: LabelIndex,
    /// Each family under one tag of each of its affinity and anti-affinity terms.
    by_term: LabelIndex,
}

#[derive(Debug)]
struct Group {
    family: Arc<Family>,
    /// Pod counts, by ascending node slot.
    slot_counts: Vec<(usize, u32)>,
}

impl Families {
    /// All groups of similar pods, with their pod counts by node slot.
    pub fn all(&self) -> impl Iterator<Item = (&Family, &[(usize, u32)])> {
        self.groups.iter().map(|(_, group)| group.counts())
    }

    /// Those of a namespace.
    pub fn within(&self, namespace: &str) -> impl Iterator<Item = (&Family, &[(usize, u32)])> {
        let tags = Tag::of_selector(&LabelSelector::everything(), Some(namespace));
        self.with_ids(self.by_label.find(tags))
            .filter(move |(family, _)| family.namespace == namespace)
    }

    /// The families of a namespace that a selector matches.
    pub(crate) fn selected(
        &self,
        namespace: &str,
        selector: &LabelSelector,
    ) -> impl Iterator<Item = Counts<'_>> {
        let tag = self
            .by_label
            .rarest(Tag::of_selector(selector, Some(namespace)));
        self.with_ids(self.by_label.find(tag))
            .filter(move |(family, _)| {
                family.namespace == namespace && selects(selector, &family.labels)
            })
    }

    /// The families that any of these terms may select.
    pub(crate) fn maybe_selected_by<'a>(
        &'a self,
        terms: impl Iterator<Item = &'a Term>,
    ) -> impl Iterator<Item = Counts<'a>> {
        let tags = terms.filter_map(|term| self.by_label.rarest(term_tags(term)));
        self.with_ids(self.by_label.find(tags))
    }

    /// The families with a term that may select pods like these.
    pub(crate) fn maybe_selecting(&self, family: &Family) -> impl Iterator<Item = Counts<'_>> {
        self.with_ids(self.by_term.find(Tag::of_pods(family)))
    }

    /// Counts one more pod of a family on a slot.
    pub(super) fn add(&mut self, family: &Arc<Family>, slot: usize) {
        let known = self.ids.get(family).copied();
        let id = known.unwrap_or_else(|| self.add_family(family));
        let slot_counts = &mut self.groups[id].slot_counts;
        match slot_counts.binary_search_by_key(&slot, |slot_count| slot_count.0) {
            Ok(at) => slot_counts[at].1 += 1,
            Err(at) => slot_counts.insert(at, (slot, 1)),
        }
    }

    /// Counts one pod of a family less on a slot.
    pub(super) fn remove(&mut self, family: &Arc<Family>, slot: usize) {
        let Some(&id) = self.ids.get(family) else {
            return;
        };
        let slot_counts = &mut self.groups[id].slot_counts;
        if let Ok(at) = slot_counts.binary_search_by_key(&slot, |slot_count| slot_count.0) {
            slot_counts[at].1 -= 1;
            if slot_counts[at].1 == 0 {
                slot_counts.remove(at);
            }
        }
        if slot_counts.is_empty() {
            self.remove_family(id);
        }
    }

    fn add_family(&mut self, family: &Arc<Family>) -> usize {
        let id = self.groups.insert(Group {
            family: family.clone(),
            slot_counts: Vec::new(),
        });
        self.ids.insert(family.clone(), id);
        self.by_label.insert(id, Tag::of_pods(family));
        for term in family.terms.all() {
            let tag = self.by_term.rarest(term_tags(term));
            self.by_term.insert(id, tag);
        }
        id
    }

    fn remove_family(&mut self, id: usize) {
        let family = self.groups.remove(id).family;
        self.ids.remove(&family);
        self.by_label.remove(id, Tag::of_pods(&family));
        self.by_term
            .remove(id, family.terms.all().flat_map(term_tags));
    }

    fn with_ids(&self, ids: Vec<usize>) -> impl Iterator<Item = Counts<'_>> {
        ids.into_iter().map(|id| self.groups[id].counts())
    }
}

impl Group {
    fn counts(&self) -> Counts<'_> {
        (&self.family, &self.slot_counts)
    }
}

fn term_tags(term: &Term) -> Vec<Tag> {
    Tag::of_selector(&term.selector, term.only_namespace())
}
