//! The index of a shared informer, and the lookups that all kinds have: by controller and by label.

mod by_kind;
mod terms;

use std::sync::Arc;

use api::selector::{LabelSelector, Operator};
use foldhash::{HashMap, HashSet};
use reconcile::informer::cache::Update;

use self::terms::{Term, terms};
use super::{Objects, SharedInformer};
use crate::object::{Metadata, Object};
use crate::selector::Selector;

/// Sorts by namespace and name, with one instance of the algorithm for all kinds.
fn sorted_positions(objects: &[Metadata<'_>]) -> Vec<usize> {
    let mut positions = Vec::from_iter(0..objects.len());
    positions.sort_unstable_by_key(|it| (objects[*it].namespace, objects[*it].name));
    positions
}

/// The cache positions of the objects, by the digests of their terms.
#[derive(Default)]
pub(super) struct Index(HashMap<u64, HashSet<u32>>);

impl Index {
    pub(super) fn update<K: Object>(&mut self, update: &Update<K>) {
        let (old, new) = (update.old.as_deref(), update.new.as_deref());
        self.replace(
            u32::try_from(update.position).expect("so many objects would not fit in memory"),
            &digests(old.map(terms)),
            &digests(new.map(terms)),
        );
    }

    fn replace(&mut self, position: u32, old: &[u64], new: &[u64]) {
        // Most updates change only the status.
        if old == new {
            return;
        }
        for digest in old {
            if let Some(positions) = self.0.get_mut(digest) {
                positions.remove(&position);
                if positions.is_empty() {
                    self.0.remove(digest);
                }
            }
        }
        for digest in new {
            self.0.entry(*digest).or_default().insert(position);
        }
    }

    fn count(&self, term: Term<'_>) -> usize {
        self.0.get(&term.digest()).map_or(0, HashSet::len)
    }
}

fn digests<'a>(terms: Option<impl Iterator<Item = Term<'a>>>) -> Vec<u64> {
    terms
        .map(|terms| terms.map(Term::digest).collect())
        .unwrap_or_default()
}

/// All lookups return objects by namespace and name.
impl<K: Object> SharedInformer<K> {
    /// The objects that an owner controls.
    pub(crate) fn controlled_by(&self, namespace: &str, uid: Option<&str>) -> Vec<Arc<K>> {
        self.with_any(uid.map(|uid| Term::Controller(namespace, Some(uid))))
    }

    /// The objects that an owner controls, and the orphans that its selector matches.
    pub(crate) fn claimable_by(
        &self,
        namespace: &str,
        uid: Option<&str>,
        selector: &Selector,
    ) -> Vec<Arc<K>> {
        let orphan = Term::Controller(namespace, None);
        let labels =
            required_labels(&selector.0).map(|(key, value)| Term::Label(namespace, key, value));
        // One lock, so that an object that is being adopted is found exactly once.
        let objects = self.0.objects.read();
        let rarest = labels
            .chain([orphan])
            .min_by_key(|term| objects.index.count(*term));
        let mut found = objects.with_any(rarest);
        found.retain(|it| orphan.is_of(&**it) && selector.matches(&**it));
        found.extend(objects.with_any(uid.map(|uid| Term::Controller(namespace, Some(uid)))));
        drop(objects);
        sorted(&found)
    }

    /// The objects that have all of these labels.
    pub(crate) fn labeled<'a>(
        &self,
        namespace: &'a str,
        labels: impl IntoIterator<Item = (&'a str, &'a str), IntoIter: Clone>,
    ) -> Vec<Arc<K>> {
        let labels = labels.into_iter();
        let rarest = {
            let objects = self.0.objects.read();
            let terms = labels.clone();
            let terms = terms.map(|(key, value)| Term::Label(namespace, key, value));
            terms.min_by_key(|term| objects.index.count(*term))
        };
        if rarest.is_none() {
            return self.within(namespace, |_| true);
        }
        let mut found = self.with_any(rarest);
        found.retain(|object| {
            let has = |(key, value)| {
                reconcile::labels::get(object.metadata().labels, key).is_some_and(|it| it == value)
            };
            labels.clone().all(has)
        });
        found
    }

    /// The objects that a label selector matches.
    pub(crate) fn matching(&self, namespace: &str, selector: &LabelSelector) -> Vec<Arc<K>> {
        let mut found = self.labeled(namespace, required_labels(selector));
        found
            .retain(|it| selector.matches(|key| it.metadata().labels.get(key).map(String::as_str)));
        found
    }

    /// The terms must exclude each other.
    fn with_any<'a>(&self, wanted: impl IntoIterator<Item = Term<'a>>) -> Vec<Arc<K>> {
        let found = self.0.objects.read().with_any(wanted);
        sorted(&found)
    }
}

impl<K: Object> Objects<K> {
    fn with_any<'a>(&self, wanted: impl IntoIterator<Item = Term<'a>>) -> Vec<Arc<K>> {
        let mut found = Vec::new();
        for term in wanted {
            let positions = self.index.0.get(&term.digest()).into_iter().flatten();
            let candidates = positions.filter_map(|it| self.cache.at(*it as usize));
            found.extend(candidates.filter(|it| term.is_of(&***it)).cloned());
        }
        found
    }
}

fn sorted<K: Object>(objects: &[Arc<K>]) -> Vec<Arc<K>> {
    let order = sorted_positions(&Vec::from_iter(objects.iter().map(|it| it.metadata())));
    order.into_iter().map(|it| objects[it].clone()).collect()
}

/// The labels that every match of a selector has.
fn required_labels(selector: &LabelSelector) -> impl Iterator<Item = (&str, &str)> + Clone {
    let requirements = selector.requirements().iter();
    requirements.filter_map(|it| match (it.operator, &it.values[..]) {
        (Operator::Equals | Operator::DoubleEquals | Operator::In, [value]) => {
            Some((&*it.key, &**value))
        }
        _ => None,
    })
}
