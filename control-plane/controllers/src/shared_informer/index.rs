//! The objects of an informer, with indexes by controller, label and node, and of Services by selector.

use std::any::Any;
use std::collections::BTreeMap;
use std::hash::BuildHasher as _;
use std::ops::Deref;
use std::sync::{Arc, LazyLock};

use api::selector::{LabelSelector, Operator};
use foldhash::quality::RandomState;
use foldhash::{HashMap, HashMapExt as _};
use k8s_openapi::api::core::v1::{Pod, Service};
use kube::ResourceExt as _;
use kube::core::ObjectMeta;
use reconcile::KeyMap;
use reconcile::informer::Key;

use super::{Kind, SharedInformer};
use crate::{owner, pods};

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

fn terms<K: Kind>(object: &K) -> impl Iterator<Item = Term<'_>> {
    let namespace = object.meta().namespace.as_deref().unwrap_or_default();
    let controller = owner::controller(object.meta()).map(|it| it.uid.as_str());
    let any: &dyn Any = object;
    let node = any.downcast_ref::<Pod>().map(pods::node).map(Term::Node);
    let selector = any.downcast_ref().and_then(selector);
    let selector = selector.map(|it| Term::Selector(namespace, it.last_key_value()));
    let labels = object.labels().iter();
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
fn sorted_positions(objects: &[&ObjectMeta]) -> Vec<usize> {
    let mut positions = Vec::from_iter(0..objects.len());
    positions.sort_unstable_by_key(|it| (&objects[*it].namespace, &objects[*it].name));
    positions
}

/// Objects by key, which it dereferences to, and by term.
pub(super) struct Indexed<K> {
    by_key: KeyMap<Arc<K>>,
    /// By the term's digest and the object's address.
    by_term: HashMap<u64, HashMap<usize, Arc<K>>>,
}

impl<K> Default for Indexed<K> {
    fn default() -> Self {
        Self {
            by_key: KeyMap::default(),
            by_term: HashMap::new(),
        }
    }
}

impl<K> Deref for Indexed<K> {
    type Target = KeyMap<Arc<K>>;

    fn deref(&self) -> &Self::Target {
        &self.by_key
    }
}

impl<K: Kind> Indexed<K> {
    /// Returns the object that is replaced.
    pub(super) fn insert(&mut self, key: Key, object: Arc<K>) -> Option<Arc<K>> {
        for term in terms(&*object) {
            let objects = self.by_term.entry(term.digest()).or_default();
            objects.insert(Arc::as_ptr(&object).addr(), object.clone());
        }
        let old = self.by_key.insert(key, object);
        old.inspect(|old| self.unindex(old))
    }

    pub(super) fn remove(&mut self, key: &Key) -> Option<Arc<K>> {
        self.by_key.remove(key).inspect(|old| self.unindex(old))
    }

    fn unindex(&mut self, object: &Arc<K>) {
        for digest in terms(&**object).map(Term::digest) {
            if let Some(objects) = self.by_term.get_mut(&digest) {
                objects.remove(&Arc::as_ptr(object).addr());
                if objects.is_empty() {
                    self.by_term.remove(&digest);
                }
            }
        }
    }

    fn count(&self, term: Term<'_>) -> usize {
        self.by_term.get(&term.digest()).map_or(0, HashMap::len)
    }
}

/// All lookups return objects by namespace and name.
impl<K: Kind> SharedInformer<K> {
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
            terms.min_by_key(|term| objects.all.count(*term))
        };
        if rarest.is_none() {
            return self.within(namespace, |_| true);
        }
        let mut found = self.with_any(rarest);
        found.retain(|object| {
            let has = |(key, value)| object.labels().get(key).is_some_and(|it| it == value);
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
        found.retain(|it| selector.matches(|key| it.labels().get(key).map(String::as_str)));
        found
    }

    /// The terms must exclude each other.
    fn with_any<'a>(&self, wanted: impl IntoIterator<Item = Term<'a>>) -> Vec<Arc<K>> {
        let mut found = Vec::new();
        let objects = self.0.objects.read();
        for term in wanted {
            let candidates = objects.all.by_term.get(&term.digest());
            let candidates = candidates.into_iter().flat_map(HashMap::values);
            let has_term = |object: &&Arc<K>| terms(&***object).any(|other| other == term);
            found.extend(candidates.filter(has_term).cloned());
        }
        drop(objects);
        let order = sorted_positions(&Vec::from_iter(found.iter().map(|it| it.meta())));
        order.into_iter().map(|it| found[it].clone()).collect()
    }
}

impl SharedInformer<Pod> {
    /// The pods that are bound to a node.
    pub(crate) fn on_node(&self, node: &str) -> Vec<Arc<Pod>> {
        self.with_any([Term::Node(node)])
    }

    /// The pods that a Service's selector matches.
    pub(crate) fn selected_by(
        &self,
        namespace: &str,
        selector: &BTreeMap<String, String>,
    ) -> Vec<Arc<Pod>> {
        let labels = selector.iter();
        self.labeled(namespace, labels.map(|(key, value)| (&**key, &**value)))
    }
}

impl SharedInformer<Service> {
    /// The Services whose selector matches a pod.
    pub(crate) fn selecting(&self, pod: &Pod) -> Vec<Arc<Service>> {
        let (namespace, labels) = (pod.metadata.namespace.as_deref(), pod.labels());
        let required = labels.iter().map(Some).chain([None]);
        let term = |label| Term::Selector(namespace.unwrap_or_default(), label);
        let mut found = self.with_any(required.map(term));
        found.retain(|service| {
            let mut required = selector(service).into_iter().flatten();
            required.all(|(key, value)| labels.get(key) == Some(value))
        });
        found
    }
}
