//! The indexes of a shared informer: by controller, label and node, and of Services by selector.

use std::any::Any;
use std::collections::BTreeMap;
use std::hash::BuildHasher as _;
use std::sync::{Arc, LazyLock};

use api::selector::{LabelSelector, Operator};
use foldhash::quality::RandomState;
use foldhash::{HashMap, HashSet};
use k8s_openapi::api::core::v1::Service;
use reconcile::informer::cache::Update;

use super::SharedInformer;
use crate::object::{Metadata, Object};
use crate::owner;
use crate::pod_summary::PodSummary;

/// What objects are looked up by. The first string of each but `Node` is the namespace.
#[derive(Clone, Copy, PartialEq, Hash)]
enum Term<'a> {
    /// The controller's UID; `None` for an orphan.
    Controller(&'a str, Option<&'a str>),
    Label(&'a str, &'a str, &'a str),
    Node(&'a str),
    /// One label that a Service requires; `None` if its selector is empty.
    Selector(&'a str, Option<(&'a String, &'a String)>),
}

impl Term<'_> {
    /// The index has only these, so a lookup checks what it finds.
    fn digest(self) -> u64 {
        static HASHER: LazyLock<RandomState> = LazyLock::new(RandomState::default);
        HASHER.hash_one(self)
    }
}

fn terms<K: Object>(object: &K) -> impl Iterator<Item = Term<'_>> {
    terms_of(object.metadata(), object)
}

/// Not generic, so that it is compiled once.
fn terms_of<'a>(metadata: Metadata<'a>, any: &'a dyn Any) -> impl Iterator<Item = Term<'a>> {
    let namespace = metadata.namespace;
    let controller = owner::controller(metadata).map(|it| it.uid.as_str());
    let node = any
        .downcast_ref::<PodSummary>()
        .map(|pod| Term::Node(&pod.node));
    let selector = any.downcast_ref().and_then(selector);
    let selector = selector.map(|it| Term::Selector(namespace, it.last_key_value()));
    let labels = metadata.labels.iter();
    let labels = labels.map(move |(key, value)| Term::Label(namespace, key, value));
    let first = [
        Some(Term::Controller(namespace, controller)),
        node,
        selector,
    ];
    first.into_iter().flatten().chain(labels)
}

fn selector(service: &Service) -> Option<&BTreeMap<String, String>> {
    service.spec.as_ref()?.selector.as_ref()
}

/// Sorts by namespace and name, with one instance of the algorithm for all kinds.
fn sorted_positions(objects: &[Metadata<'_>]) -> Vec<usize> {
    let mut positions = Vec::from_iter(0..objects.len());
    positions.sort_unstable_by_key(|it| (objects[*it].namespace, objects[*it].name));
    positions
}

/// The cache positions of the objects, by the digests of their terms.
#[derive(Default)]
pub(super) struct Index(HashMap<u64, HashSet<usize>>);

impl Index {
    pub(super) fn update<K: Object>(&mut self, update: &Update<K>) {
        let (old, new) = (update.old.as_deref(), update.new.as_deref());
        self.replace(
            update.position,
            &digests(old.map(terms)),
            &digests(new.map(terms)),
        );
    }

    fn replace(&mut self, position: usize, old: &[u64], new: &[u64]) {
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

    /// The objects that an owner controls, and the orphans, which it may adopt.
    pub(crate) fn claimable_by(&self, namespace: &str, uid: Option<&str>) -> Vec<Arc<K>> {
        let own = uid.map(|uid| Term::Controller(namespace, Some(uid)));
        self.with_any(own.into_iter().chain([Term::Controller(namespace, None)]))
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
                object
                    .metadata()
                    .labels
                    .get(key)
                    .is_some_and(|it| it == value)
            };
            labels.clone().all(has)
        });
        found
    }

    /// The objects that a label selector matches.
    pub(crate) fn matching(&self, namespace: &str, selector: &LabelSelector) -> Vec<Arc<K>> {
        let requirements = selector.requirements().iter();
        let required = requirements.filter_map(|it| match (it.operator, &it.values[..]) {
            (Operator::Equals | Operator::DoubleEquals | Operator::In, [value]) => {
                Some((&*it.key, &**value))
            }
            _ => None,
        });
        let mut found = self.labeled(namespace, required);
        found
            .retain(|it| selector.matches(|key| it.metadata().labels.get(key).map(String::as_str)));
        found
    }

    /// The terms must exclude each other.
    fn with_any<'a>(&self, wanted: impl IntoIterator<Item = Term<'a>>) -> Vec<Arc<K>> {
        let mut found = Vec::new();
        let objects = self.0.objects.read();
        for term in wanted {
            let candidates = objects.index.0.get(&term.digest());
            let candidates = candidates
                .into_iter()
                .flatten()
                .filter_map(|it| objects.cache.at(*it));
            let has_term = |object: &&Arc<K>| terms(&***object).any(|other| other == term);
            found.extend(candidates.filter(has_term).cloned());
        }
        drop(objects);
        let order = sorted_positions(&Vec::from_iter(found.iter().map(|it| it.metadata())));
        order.into_iter().map(|it| found[it].clone()).collect()
    }
}

impl SharedInformer<PodSummary> {
    /// The pods that are bound to a node.
    pub(crate) fn on_node(&self, node: &str) -> Vec<Arc<PodSummary>> {
        self.with_any([Term::Node(node)])
    }

    /// The pods that a Service's selector matches.
    pub(crate) fn selected_by(
        &self,
        namespace: &str,
        selector: &BTreeMap<String, String>,
    ) -> Vec<Arc<PodSummary>> {
        let labels = selector.iter();
        self.labeled(namespace, labels.map(|(key, value)| (&**key, &**value)))
    }
}

impl SharedInformer<Service> {
    /// The Services whose selector matches a pod.
    pub(crate) fn selecting(&self, pod: &PodSummary) -> Vec<Arc<Service>> {
        let (namespace, labels) = (pod.namespace.as_str(), &*pod.labels);
        let required = labels.iter().map(Some).chain([None]);
        let term = |label| Term::Selector(namespace, label);
        let mut found = self.with_any(required.map(term));
        found.retain(|service| {
            let mut required = selector(service).into_iter().flatten();
            required.all(|(key, value)| labels.get(key) == Some(value))
        });
        found
    }
}
