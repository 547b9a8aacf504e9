//! Decides which certificates of nodes the API server rejects.
//!
//! | certificate | revoked if it was issued before |
//! |---|---|
//! | a kubelet's | the removal of its node |
//! | kube-proxy's, with a key that the approver recorded | the removal of the node that requested it |
//! | any other of kube-proxy, as from an earlier release | any removal, unless a valid kubelet connects from the same address |

#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;
use std::sync::{Arc, LazyLock};

use apiserver::authn::User;
use apiserver::revocation::{IsRevoked, Revocations};
use apiserver::serve::Peer;
use futures::future::BoxFuture;
use jiff::Timestamp;
use parking_lot::RwLock;
use pki::CertificateInfo;
use tokio::sync::watch;

use super::{Record, digest};
use crate::running::node_bootstrap::connection::pem;
use crate::running::node_bootstrap::csr::{NODE_PREFIX, PROXY_USER};

/// The removals of a cluster, as one API server knows them.
#[derive(Debug, Default)]
pub(crate) struct Revoked {
    index: Arc<RwLock<Index>>,
    is_known: watch::Sender<bool>,
}

#[derive(Debug, Default)]
struct Index {
    removed: HashMap<String, Timestamp>,
    latest_removal: Option<Timestamp>,
    /// The nodes by the digest of a kube-proxy key. One may have copied another's CSR.
    proxy_keys: HashMap<String, BTreeSet<String>>,
    /// Which kubelet was last accepted from an address, and when.
    kubelets: HashMap<IpAddr, (String, Timestamp)>,
}

/// What a decision needs of a client certificate.
struct Certificate {
    user: String,
    issued: Timestamp,
    key: String,
}

impl Revoked {
    pub(super) fn put(&self, record: &Record) {
        self.index.write().put(record);
    }

    /// Undoes the removal of a node whose record was deleted.
    pub(super) fn forget(&self, node: &str) {
        self.index.write().removed.remove(node);
    }

    /// Whether the last kubelet that was accepted from an address is this node's.
    pub(crate) fn connects_from(&self, node: &str, address: IpAddr) -> bool {
        let index = self.index.read();
        let last = index.kubelets.get(&address);
        last.is_some_and(|(name, _)| name == node)
    }

    pub(crate) fn set_known(&self) {
        self.is_known.send_replace(true);
    }
}

impl Revocations for Revoked {
    fn check<'a>(&'a self, peer: &'a Peer, user: &'a User) -> Option<BoxFuture<'a, IsRevoked>> {
        let node = user.name.strip_prefix(NODE_PREFIX);
        if (node.is_none() && user.name != PROXY_USER) || peer.certificates.is_empty() {
            return None;
        }
        let address = peer.address?.ip().to_canonical();
        Some(Box::pin(async move {
            // The sender lives as long as `self`.
            let _ = self.is_known.subscribe().wait_for(|it| *it).await;
            let (index, chain) = (self.index.clone(), peer.certificates.clone());
            // A cluster without removals parses no certificate.
            let certificate = LazyLock::new(move || Certificate::parse(&chain[0]));
            let is_revoked = move || {
                let index = index.read();
                let is_revoked = |it: &Certificate| index.is_revoked(it, address);
                index.latest_removal.is_some() && certificate.as_ref().is_none_or(is_revoked)
            };
            if let Some(node) = node.filter(|_| !is_revoked()) {
                let seen = (node.to_owned(), Timestamp::now());
                self.index.write().kubelets.insert(address, seen);
            }
            Box::new(is_revoked) as IsRevoked
        }))
    }
}

impl Index {
    fn put(&mut self, record: &Record) {
        match record.removed {
            Some(time) => self.removed.insert(record.node.clone(), time),
            None => self.removed.remove(&record.node),
        };
        self.latest_removal = self.latest_removal.max(record.removed);
        for key in &record.proxy_keys {
            let nodes = self.proxy_keys.entry(key.clone()).or_default();
            nodes.insert(record.node.clone());
        }
    }

    fn is_revoked(&self, certificate: &Certificate, address: IpAddr) -> bool {
        let issued = certificate.issued;
        if certificate.user != PROXY_USER {
            let node = certificate.user.strip_prefix(NODE_PREFIX);
            return node.is_some_and(|node| self.was_removed_since(node, issued));
        }
        if let Some(nodes) = self.proxy_keys.get(&certificate.key) {
            return nodes
                .iter()
                .all(|node| self.was_removed_since(node, issued));
        }
        let kubelet = self.kubelets.get(&address);
        Some(issued) <= self.latest_removal
            && kubelet.is_none_or(|(node, seen)| self.was_removed_since(node, *seen))
    }

    fn was_removed_since(&self, node: &str, time: Timestamp) -> bool {
        self.removed
            .get(node)
            .is_some_and(|removed| time <= *removed)
    }
}

impl Certificate {
    fn parse(der: &[u8]) -> Option<Self> {
        let info = CertificateInfo::of(&pem(der)).ok()?;
        Some(Self {
            issued: info.issued().try_into().ok()?,
            key: digest(&info.public_key),
            user: info.common_name,
        })
    }
}
