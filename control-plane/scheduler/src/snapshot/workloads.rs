//! The selectors of Services and workload controllers, from which default topology spread constraints are derived for
//! pods that have none.

use std::collections::HashMap;

use api::selector::LabelSelector;
use slab::Slab;

use super::label_index::{LabelIndex, Tag};
use crate::view::{Pod, selects};

/// An owner of pods: kind, namespace and name.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Owner {
    /// `ReplicationController`, `ReplicaSet` or `StatefulSet`.
    pub(crate) kind: &'static str,
    /// The owner's namespace.
    pub(crate) namespace: String,
    /// The owner's name.
    pub(crate) name: String,
}

/// The selectors of Services and of pod owners.
#[derive(Debug, Default)]
pub struct Workloads {
    /// Without those that select nothing.
    services: Slab<Service>,
    /// By namespace and name.
    service_ids: HashMap<(String, String), usize>,
    /// Each Service under one tag of its selector.
    services_by_label: LabelIndex,
    owners: HashMap<Owner, LabelSelector>,
}

#[derive(Debug)]
struct Service {
    namespace: String,
    selector: LabelSelector,
}

impl Workloads {
    /// Sets a Service's selector; `None` if it is deleted or has none.
    pub fn set_service(&mut self, namespace: &str, name: &str, selector: Option<LabelSelector>) {
        let key = (namespace.to_owned(), name.to_owned());
        let index = &mut self.services_by_label;
        if let Some(id) = self.service_ids.remove(&key) {
            let old = self.services.remove(id);
            index.remove(id, Tag::of_selector(&old.selector, Some(namespace)));
        }
        if let Some(selector) = selector {
            let tag = index.rarest(Tag::of_selector(&selector, Some(namespace)));
            let id = self.services.insert(Service {
                namespace: namespace.to_owned(),
                selector,
            });
            index.insert(id, tag);
            self.service_ids.insert(key, id);
        }
    }

    /// Sets a controller's selector; `None` if it is deleted.
    pub(crate) fn set_owner(&mut self, owner: Owner, selector: Option<LabelSelector>) {
        match selector {
            Some(selector) => drop(self.owners.insert(owner, selector)),
            None => drop(self.owners.remove(&owner)),
        }
    }

    /// The default spreading selector: the pods of the same Services and owner; everything if the pod has neither.
    #[must_use]
    pub(crate) fn default_selector(&self, pod: &Pod) -> LabelSelector {
        let family = &pod.family;
        let mut combined = LabelSelector::everything();
        for id in self.services_by_label.find(Tag::of_pods(family)) {
            let service = &self.services[id];
            if service.namespace == family.namespace && selects(&service.selector, &family.labels) {
                combined = combined.and(&service.selector);
            }
        }
        let Some(owner) = &pod.owner else {
            return combined;
        };
        let kind = match (owner.api_version.as_str(), owner.kind.as_str()) {
            ("v1", "ReplicationController") => "ReplicationController",
            ("apps/v1", "ReplicaSet") => "ReplicaSet",
            ("apps/v1", "StatefulSet") => "StatefulSet",
            _ => return combined,
        };
        let owner = Owner {
            kind,
            namespace: family.namespace.clone(),
            name: owner.name.clone(),
        };
        match self.owners.get(&owner) {
            Some(selector) => combined.and(selector),
            None => combined,
        }
    }
}
