//! Nominated pods (`nominatedNodeName`): lower-priority pods must not take the capacity that preemption freed for them.

use std::collections::HashMap;
use std::sync::Arc;

use crate::view::Pod;

/// The nominated pods, indexed by node and by UID.
#[derive(Debug, Default)]
pub struct Nominated {
    by_node: HashMap<String, Vec<Arc<Pod>>>,
    nodes: HashMap<Arc<str>, String>,
}

impl Nominated {
    /// Nominates a pod for a node; an empty name clears the nomination.
    pub fn set(&mut self, pod: &Arc<Pod>, node: &str) {
        self.remove(&pod.uid);
        if !node.is_empty() {
            self.nodes.insert(pod.uid.clone(), node.to_owned());
            self.by_node
                .entry(node.to_owned())
                .or_default()
                .push(pod.clone());
        }
    }

    /// Clears a pod's nomination.
    pub fn remove(&mut self, uid: &str) {
        let Some(node) = self.nodes.remove(uid) else {
            return;
        };
        if let Some(pods) = self.by_node.get_mut(&node) {
            pods.retain(|pod| *pod.uid != *uid);
            if pods.is_empty() {
                self.by_node.remove(&node);
            }
        }
    }

    /// The pods nominated for a node.
    #[must_use]
    pub fn on(&self, node: &str) -> &[Arc<Pod>] {
        self.by_node.get(node).map_or(&[], Vec::as_slice)
    }

    /// The node that a pod is nominated for; empty for none.
    #[must_use]
    pub fn node(&self, uid: &str) -> &str {
        self.nodes.get(uid).map_or("", String::as_str)
    }
}
