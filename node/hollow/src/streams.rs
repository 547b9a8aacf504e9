//! The node feed and the stream of NetworkPolicies, with the watches that replace them on a server that has none.

use std::time::Duration;

use addons::informer::{Changes, on_demand};
use addons::network_policy::{Connection, Subscription};
use feed::Mode;
use k8s_openapi::api::core::v1::{Namespace, Node, Service};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::api::networking::v1::NetworkPolicy;
use kube::{Api, Client};
use reconcile::Backoff;
use reconcile::informer::{self, Store, config};
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::clients::Clients;
use crate::report::Report;
use crate::watches::all;

/// How long a node that was refused the feed waits until it asks again. The time doubles with each refusal.
const MIN_RETRY: Duration = Duration::from_secs(2);
const MAX_RETRY: Duration = Duration::from_secs(300);

/// What the nodes' streams share.
pub(crate) struct Streams {
    pub(crate) report: Report,
    /// `None` until the server has responded to a node.
    has_feed: watch::Sender<Option<bool>>,
    /// Where nodes watch all policies, only the first decodes them, and tells the others whether there are any.
    has_policies: watch::Sender<bool>,
}

impl Streams {
    pub(crate) fn new(nodes: u32) -> Self {
        Self {
            report: Report::new(nodes),
            has_feed: watch::Sender::default(),
            has_policies: watch::Sender::default(),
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

    /// Runs for as long as it is polled.
    pub(crate) async fn follow_policies(&self, clients: &Clients, number: u32, node: &str) {
        let mut connection = Connection::for_policies(node, clients.kubelet.clone());
        let mut fallback = JoinSet::new();
        loop {
            if let Ok(lines) = connection.open().await {
                fallback.shutdown().await;
                // A stream that fails is opened again, like one that ends.
                let _ = futures::io::copy_buf(lines, &mut futures::io::sink()).await;
            } else if fallback.is_empty() {
                if number == 0 {
                    fallback.spawn(track_policies(
                        clients.proxy.clone(),
                        self.has_policies.clone(),
                    ));
                } else {
                    fallback.spawn(all::<NetworkPolicy>(&clients.proxy, config()));
                }
                let has_policies = self.has_policies.subscribe();
                fallback.spawn(follow_peers(
                    clients.kubelet.clone(),
                    node.to_owned(),
                    has_policies,
                ));
            }
        }
    }
}

async fn follow_peers(kubelet: Client, node: String, mut has_policies: watch::Receiver<bool>) {
    let mut peers = None;
    has_policies.mark_changed();
    while has_policies.changed().await.is_ok() {
        let start = || Subscription::start(&node, kubelet.clone(), None, Changes::default());
        on_demand(&mut peers, *has_policies.borrow_and_update(), start);
    }
}

async fn track_policies(client: Client, has_policies: watch::Sender<bool>) {
    let store = Store::default();
    let publish =
        |_| _ = has_policies.send_if_modified(|it| std::mem::replace(it, !store.is_empty()) != *it);
    informer::follow(
        Api::<NetworkPolicy>::all(client),
        config(),
        store.clone(),
        drop,
        publish,
    )
    .await;
}
