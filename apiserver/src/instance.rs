//! Keeps a restored copy of a cluster, which has the original's CA and the addresses of its nodes, away from those nodes.
//!
//! A server names its instance in each request to a kubelet, and in its response to a node's health probe. The node
//! compares the two.

use http::{HeaderMap, HeaderValue};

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
}
