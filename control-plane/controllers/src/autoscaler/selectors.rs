//! The pod selectors of all HPAs' targets. HPAs that share a pod would undo each other's scaling, so none of them acts.

use std::sync::Arc;

use api::selector::LabelSelector;
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;
use reconcile::KeyMap;
use reconcile::informer::Key;

/// The selector that each HPA last read from its target.
#[derive(Default)]
pub(super) struct Selectors(KeyMap<LabelSelector>);

impl Selectors {
    pub(super) fn insert(&mut self, autoscaler: Key, selector: LabelSelector) {
        self.0.insert(autoscaler, selector);
    }

    pub(super) fn remove(&mut self, autoscaler: &Key) {
        self.0.remove(autoscaler);
    }

    /// The HPAs that select any of these pods, as `namespace/name`.
    pub(super) fn selecting(&self, namespace: &str, pods: &[Arc<Pod>]) -> Vec<String> {
        let found = self.0.within(namespace).filter(|(_, selector)| {
            let mut labels = pods.iter().map(|pod| pod.labels());
            labels.any(|labels| selector.matches(|key| labels.get(key).map(String::as_str)))
        });
        found.map(|(key, _)| key.to_string()).collect()
    }
}
