//! The selectors of Services and workload controllers, from which default topology spread constraints are derived for
//! pods that have none.

use std::collections::HashMap;

use api::selector::LabelSelector;

use crate::view::{Pod, selects};

/// An owner of pods: kind, namespace and name.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Owner {
    /// `ReplicationController`, `ReplicaSet` or `StatefulSet`.
    pub kind: &'static str,
    /// The owner's namespace.
    pub namespace: String,
    /// The owner's name.
    pub name: String,
}

/// The selectors of Services and of pod owners.
#[derive(Debug, Default)]
pub struct Workloads {
    /// By namespace and name; without those that select nothing.
    services: HashMap<String, HashMap<String, LabelSelector>>,
    owners: HashMap<Owner, LabelSelector>,
}

impl Workloads {
    /// Sets a Service's selector; `None` if it is deleted or has none.
    pub fn set_service(&mut self, namespace: &str, name: &str, selector: Option<LabelSelector>) {
        match selector {
            Some(selector) => {
                let services = self.services.entry(namespace.to_owned()).or_default();
                services.insert(name.to_owned(), selector);
            }
            None => {
                if let Some(services) = self.services.get_mut(namespace) {
                    services.remove(name);
                    if services.is_empty() {
                        self.services.remove(namespace);
                    }
                }
            }
        }
    }

    /// Sets a controller's selector; `None` if it is deleted.
    pub fn set_owner(&mut self, owner: Owner, selector: Option<LabelSelector>) {
        match selector {
            Some(selector) => drop(self.owners.insert(owner, selector)),
            None => drop(self.owners.remove(&owner)),
        }
    }

    /// The default spreading selector: the pods of the same Services and owner; everything if the pod has neither.
    #[must_use]
    pub fn default_selector(&self, pod: &Pod) -> LabelSelector {
        let family = &pod.family;
        let services = self.services.get(&family.namespace).into_iter().flatten();
        let services = services.map(|(_, selector)| selector);
        let mut combined = LabelSelector::everything();
        for selector in services.filter(|selector| selects(selector, &family.labels)) {
            combined = combined.and(selector);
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
