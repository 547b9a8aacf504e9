//! Finds the policies of each pod on a node, also of the pods that the server does not name.
//!
//! | pod | its policies |
//! |---|---|
//! | named by the server | those that it has assigned |
//! | running without an object | those of its namespace that match it, once the node has listed them |
//! | named earlier | those that it had then |
//! | any other | unknown: it cannot start, and stays as isolated as it was |

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use kube::{Api, Client};
use reconcile::informer::{self, Key};

use super::model::{PodInfo, Policy, SelectedBy};
use super::received::Received;
use crate::informer::{Changes, Informer};

pub(super) type PolicyMap = BTreeMap<Key, Arc<Policy>>;

#[derive(Default)]
pub(super) struct Selections {
    /// The policies that each pod was last assigned, by its key and UID.
    last: HashMap<(Key, String), BTreeMap<String, Arc<Policy>>>,
    /// The policies of the namespaces in which a deleted pod runs.
    watched: HashMap<String, Informer<Policy>>,
}

impl Selections {
    /// Starts and ends the watches that deleted pods need.
    pub(super) fn watch_for(
        &mut self,
        pods: &[Arc<PodInfo>],
        received: &Received,
        client: &Client,
        changes: &Changes,
    ) {
        let deleted = || pods.iter().filter(|it| it.is_deleted && !received.is_idle);
        self.watched
            .retain(|namespace, _| deleted().any(|it| it.namespace == *namespace));
        for pod in deleted() {
            self.watched
                .entry(pod.namespace.clone())
                .or_insert_with(|| {
                    let api = Api::namespaced(client.clone(), &pod.namespace);
                    changes.watch(api, informer::config(), Policy::of)
                });
        }
    }

    /// Sets [`PodInfo::selected_by`], and returns the policies that may select any of the pods.
    pub(super) fn select(&mut self, pods: &mut [Arc<PodInfo>], received: &Received) -> PolicyMap {
        let mut last = std::mem::take(&mut self.last);
        let mut found = PolicyMap::new();
        if received.is_idle {
            return found;
        }
        let assignments = &received.assignments;
        for pod in pods {
            let watched = self.watched.get(&pod.namespace);
            if pod.is_deleted && watched.is_some_and(|it| it.is_synced()) {
                continue;
            }
            let id = (pod.key(), pod.uid.clone());
            let Some(own) = assignments.of(pod).or_else(|| last.remove(&id)) else {
                Arc::make_mut(pod).selected_by = SelectedBy::Unknown;
                continue;
            };
            found.extend(own.iter().map(|(name, it)| entry(&pod.namespace, name, it)));
            Arc::make_mut(pod).selected_by = SelectedBy::Names(own.keys().cloned().collect());
            self.last.insert(id, own);
        }
        // Of several versions of a policy the stream's counts, since its groups go with it.
        found.extend(self.watched.values().flat_map(|it| it.all()));
        for (namespace, placed) in &assignments.0 {
            found.extend(
                placed
                    .policies
                    .iter()
                    .map(|(name, it)| entry(namespace, name, it)),
            );
        }
        found
    }
}

fn entry(namespace: &str, name: &str, policy: &Arc<Policy>) -> (Key, Arc<Policy>) {
    let key = Key {
        namespace: namespace.to_owned(),
        name: name.to_owned(),
    };
    (key, policy.clone())
}
