//! Keeps a restored copy of a cluster, which has the original's CA and the addresses of its nodes, away from those nodes.
//!
//! A server names its instance in each request to a kubelet, and in its response to a node's health probe. The node
//! compares the two.

use http::{HeaderMap, HeaderValue};

use super::transport_error;
use crate::cache::Cache;
use crate::fault::Result;

/// The header that names a server's instance.
pub const INSTANCE_HEADER: &str = "pintle-instance";

/// One of the clusters that may have the same keys.
#[derive(Clone, Debug)]
pub struct Instance {
    /// The same on all its servers.
    pub name: HeaderValue,
    /// For a copy, the last revision that it has from the original; otherwise 0.
    pub copied_at: i64,
}

impl Instance {
    pub(crate) fn name_in(&self, headers: &mut HeaderMap) {
        headers.insert(INSTANCE_HEADER, self.name.clone());
    }

    /// Refuses a node whose last heartbeat went to the original. Nodes up to release 0.1.3 obey any server.
    pub(super) fn check_followed_by(&self, cache: &Cache, node: &str) -> Result<()> {
        let key = format!("kube-node-lease/{node}");
        match cache.bucket("leases").get(&key) {
            Some(lease) if lease.revision <= self.copied_at => Err(transport_error(format!(
                "node {node} has not reported to this cluster since its restore, and may belong to the original"
            ))),
            _ => Ok(()),
        }
    }
}
