//! `NodeInfo`: a node with its pods, their summed requests and their host ports.

use std::sync::Arc;

use crate::view::pod::Port;
use crate::view::{Node, Pod, Resources};

/// A node with its pods and their summed requests. Preemption modifies clones to simulate changes.
#[derive(Clone, Debug)]
pub struct NodeInfo {
    /// The node's slot in the snapshot.
    pub slot: usize,
    /// The Node object's view.
    pub node: Arc<Node>,
    /// The pods assigned to or assumed on the node.
    pub pods: Vec<Arc<Pod>>,
    /// The sum of their requests.
    pub requested: Resources,
    /// The sum of their requests in millicores and bytes of memory, with defaults for missing requests; used for
    /// scoring.
    pub load: (i64, i64),
    /// The host ports in use.
    pub ports: Vec<Port>,
}

impl NodeInfo {
    /// A node without pods.
    #[must_use]
    pub fn new(slot: usize, node: Arc<Node>) -> Self {
        Self {
            slot,
            node,
            pods: Vec::new(),
            requested: Resources::default(),
            load: (0, 0),
            ports: Vec::new(),
        }
    }

    /// Adds a pod to the node and its sums.
    pub fn add(&mut self, pod: Arc<Pod>) {
        let requests = &pod.requests;
        self.requested.add(&requests.total);
        self.load.0 = self.load.0.wrapping_add(requests.load.0);
        self.load.1 = self.load.1.wrapping_add(requests.load.1);
        self.ports.extend(pod.ports.iter().cloned());
        self.pods.push(pod);
    }

    /// Removes the pod with this UID from the node and its sums.
    pub fn remove(&mut self, uid: &str) {
        let Some(at) = self.pods.iter().position(|pod| *pod.uid == *uid) else {
            return;
        };
        let pod = self.pods.swap_remove(at);
        let requests = &pod.requests;
        self.requested.take(&requests.total);
        self.load.0 = self.load.0.wrapping_sub(requests.load.0);
        self.load.1 = self.load.1.wrapping_sub(requests.load.1);
        for port in &pod.ports {
            if let Some(at) = self.ports.iter().position(|taken| taken == port) {
                self.ports.swap_remove(at);
            }
        }
    }
}
