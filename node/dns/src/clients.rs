//! The clients that a node's DNS server serves. It listens on the node's address, which may be public, and a recursive
//! resolver must not serve everyone (RFC 5358).

use std::collections::HashSet;
use std::net::{IpAddr, UdpSocket};

use ipnet::IpNet;
use k8s_openapi::api::core::v1::Node;
use kube::{Api, Client};
use parking_lot::Mutex;
use reconcile::informer::{self, Store};

/// The pods, this machine and the other nodes.
#[derive(Default)]
pub(crate) struct Clients {
    /// `None` allows everyone.
    pods: Option<Vec<IpNet>>,
    nodes: Store<Vec<IpAddr>>,
    /// The addresses in `nodes`, computed on demand.
    addresses: Mutex<Option<HashSet<IpAddr>>>,
}

impl Clients {
    pub(crate) fn new(pods: Option<Vec<IpNet>>) -> Self {
        Self {
            pods,
            ..Self::default()
        }
    }

    pub(crate) fn allows(&self, source: IpAddr) -> bool {
        let source = source.to_canonical();
        let pods = self.pods.as_ref();
        pods.is_none_or(|pods| pods.iter().any(|it| it.contains(&source)))
            || self.is_node(source)
            || is_own(source)
    }

    /// Follows the nodes' addresses. Only a server that other nodes fall back to needs them.
    pub(crate) async fn follow(&self, client: &Client) {
        if self.pods.is_none() {
            return;
        }
        let addresses = |node: Node| {
            let all = node
                .status
                .and_then(|it| it.addresses)
                .into_iter()
                .flatten();
            all.filter_map(|it| it.address.parse().ok()).collect()
        };
        let (api, store) = (Api::all(client.clone()), self.nodes.clone());
        let invalidate = |_| *self.addresses.lock() = None;
        informer::follow(api, informer::config(), store, addresses, invalidate).await;
    }

    fn is_node(&self, source: IpAddr) -> bool {
        let mut addresses = self.addresses.lock();
        let all = || {
            self.nodes
                .all()
                .iter()
                .flat_map(|it| it.1.to_vec())
                .collect()
        };
        addresses.get_or_insert_with(all).contains(&source)
    }
}

/// Only an address of this machine can be bound.
fn is_own(address: IpAddr) -> bool {
    UdpSocket::bind((address, 0)).is_ok()
}
