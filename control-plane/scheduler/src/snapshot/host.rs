//! `NodeInfo`: a node with its pods, their summed requests and their host ports.

use std::sync::Arc;

use crate::view::pod::Port;
use crate::view::{Node, Pod, Resources};

/// A node with what its pods take of it. A copy can be changed to see what would be.
#[derive(Clone, Debug)]
pub struct Host {
    /// Its place in the snapshot.
    pub slot: usize,
    /// The node itself.
    pub node: Arc<Node>,
    /// Its pods.
    pub pods: Vec<Arc<Pod>>,
    /// What they ask for.
    pub requested: Resources,
    /// Thousandths of a CPU and bytes of memory that they take, with usual amounts where they do not ask.
    pub load: (i64, i64),
    /// The ports that are taken.
    pub ports: Vec<Port>,
}

impl Host {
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

    /// One more pod.
    pub fn add(&mut self, pod: Arc<Pod>) {
        let requests = &pod.requests;
        self.requested.add(&requests.total);
        self.load.0 = self.load.0.wrapping_add(requests.load.0);
        self.load.1 = self.load.1.wrapping_add(requests.load.1);
        self.ports.extend(pod.ports.iter().cloned());
        self.pods.push(pod);
    }

    /// One less.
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
