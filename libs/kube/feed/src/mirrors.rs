//! Fills the collections from which a node's roles read: from the feed, or from watches while there is none.

#[cfg(test)]
mod tests;

use std::time::Duration;

use futures::future::join_all;
use k8s_openapi::api::core::v1::{Namespace, Node, Service};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::Client;
use reconcile::Backoff;
use reconcile::shared_watches::{Collection, Writer};

use crate::kind::Kind;
use crate::replica::{Mode, Update};
use crate::subscription::Subscription;

/// How long a node that was refused waits until it asks again. The time doubles with each refusal.
const MIN_RETRY: Duration = Duration::from_secs(2);
const MAX_RETRY: Duration = Duration::from_secs(300);

/// The writing side of a node's collections.
pub struct Mirrors {
    proxy: Client,
    /// In the order of [`Kind::ALL`].
    writers: [Writer; 4],
}

impl Mirrors {
    /// Also returns the collections, for [`reconcile::shared_watches::client`]. `proxy` is kube-proxy's client.
    #[must_use]
    pub fn new(kubelet: &Client, proxy: &Client) -> (Self, [Collection; 4]) {
        let collections = Kind::ALL.map(|kind| match kind {
            // The load balancer recognizes its own Services by their field manager.
            Kind::Service => Collection::of::<Service>(kubelet).with_managed_fields(),
            Kind::EndpointSlice => Collection::of::<EndpointSlice>(proxy),
            Kind::Namespace => Collection::of::<Namespace>(proxy),
            Kind::Node => Collection::of::<Node>(proxy),
        });
        let mirrors = Self {
            proxy: proxy.clone(),
            writers: collections.each_ref().map(Collection::take_writer),
        };
        (mirrors, collections)
    }

    /// Keeps the collections up to date for as long as it is polled.
    pub async fn run(self) {
        let mut subscription = Subscription::new(self.proxy.clone(), Mode::Verify);
        loop {
            let update = match subscription.next().await {
                Ok(update) => update,
                Err(error) => {
                    tracing::info!(%error, "the server sends no node feed, using watches");
                    tokio::select! {
                        _ = join_all(self.writers.iter().map(Writer::list_and_watch)) => continue,
                        update = retry(&mut subscription) => update,
                    }
                }
            };
            if update.is_first {
                tracing::info!(objects = update.changes.len(), "following the node feed");
            }
            for (kind, writer) in Kind::ALL.into_iter().zip(&self.writers) {
                write(writer, kind, &update);
            }
        }
    }
}

/// Waits until the server has been upgraded, or the permission granted.
async fn retry(subscription: &mut Subscription) -> Update {
    let mut backoff = Backoff::new(MIN_RETRY, MAX_RETRY);
    loop {
        tokio::time::sleep(backoff.next_delay()).await;
        if let Ok(update) = subscription.next().await {
            return update;
        }
    }
}

fn write(writer: &Writer, kind: Kind, update: &Update) {
    let mut present = Vec::new();
    let mut deleted = Vec::new();
    for (key, json) in &update.changes {
        match (kind.object(key), json) {
            (Some(_), Some(json)) => present.push(json.clone()),
            (Some(object), None) => deleted.push(object),
            (None, _) => {}
        }
    }
    if update.is_first {
        writer.replace(present);
        return;
    }
    // A new Service or Node may have the addresses of a deleted one, which must therefore go first. Slices go last, so
    // that a Service whose slice is replaced never lacks endpoints.
    if kind != Kind::EndpointSlice {
        for object in std::mem::take(&mut deleted) {
            writer.delete(object);
        }
    }
    for json in present {
        writer.put(json);
    }
    for object in deleted {
        writer.delete(object);
    }
}
