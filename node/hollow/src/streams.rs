//! The node feed and the stream of NetworkPolicies, with the watches that replace them on a server that has none.

use std::time::Duration;

use addons::network_policy::Connection;
use feed::Mode;
use k8s_openapi::api::core::v1::{Namespace, Node, Service};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::api::networking::v1::NetworkPolicy;
use reconcile::Backoff;
use reconcile::informer::config;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::clients::Clients;
use crate::report::Report;
use crate::watches::all;

/// How long a node that was refused a stream waits until it asks again. The time doubles with each refusal.
const MIN_RETRY: Duration = Duration::from_secs(2);
const MAX_RETRY: Duration = Duration::from_secs(300);

/// What the nodes' streams share.
pub(crate) struct Streams {
    pub(crate) report: Report,
    /// `None` until the server has responded to a node.
    has_feed: watch::Sender<Option<bool>>,
}

impl Streams {
    pub(crate) fn new(nodes: u32) -> Self {
        Self {
            report: Report::new(nodes),
            has_feed: watch::Sender::default(),
        }
    }

    /// Waits until a node has found out whether the server has a feed.
    pub(crate) async fn has_feed(&self) -> bool {
        let mut receiver = self.has_feed.subscribe();
        let known = receiver.wait_for(Option::is_some).await;
        known.is_ok_and(|it| *it == Some(true))
    }

    /// Runs for as long as it is polled.
    pub(crate) async fn follow_feed(&self, clients: &Clients, number: u32, mode: Mode) {
        let Clients { kubelet, proxy } = clients;
        let mut watches = None;
        let mut backoff = Backoff::new(MIN_RETRY, MAX_RETRY);
        loop {
            let reached = |progress: feed::Progress| {
                self.report.record(number, mode, progress);
                watches = None;
                backoff.reset();
                if *self.has_feed.borrow() != Some(true) {
                    self.has_feed.send_replace(Some(true));
                }
            };
            let error = feed::follow(proxy.clone(), mode, reached).await;
            self.report.leave(number);
            if self.has_feed.send_replace(Some(false)) != Some(false) {
                tracing::info!(%error, "the server sends no node feed, using watches");
            }
            watches.get_or_insert_with(|| {
                JoinSet::from_iter([
                    all::<Service>(kubelet, config()),
                    all::<EndpointSlice>(proxy, config()),
                    all::<Namespace>(proxy, config()),
                    all::<Node>(proxy, config()),
                ])
            });
            tokio::time::sleep(backoff.next_delay()).await;
        }
    }
}

/// Runs for as long as it is polled.
pub(crate) async fn follow_policies(clients: &Clients, node: &str) {
    let mut connection = Connection::new(node, clients.kubelet.clone());
    let mut watch = JoinSet::new();
    let mut backoff = Backoff::new(MIN_RETRY, MAX_RETRY);
    loop {
        if let Ok(lines) = connection.open().await {
            watch.shutdown().await;
            backoff.reset();
            // A stream that fails is opened again, like one that ends.
            let _ = futures::io::copy_buf(lines, &mut futures::io::sink()).await;
        } else {
            if watch.is_empty() {
                watch.spawn(all::<NetworkPolicy>(&clients.proxy, config()));
            }
            tokio::time::sleep(backoff.next_delay()).await;
        }
    }
}
