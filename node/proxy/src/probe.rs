//! Health probes of the API servers behind the `kubernetes` Service.
//!
//! A failed server stays in the EndpointSlice until its lease expires. So while the Service has several endpoints, each
//! node probes them and gives new connections only to those in the best state. A paused server still accepts TCP
//! connections, hence the probe is an HTTP request. It sends no credentials, and so does not verify the certificate.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use futures::future::join_all;
use http::Request;
use kube::client::Body;
use kube::{Client, Config};
use tokio::sync::watch;
use tokio::time::Instant;
use tracing::instrument::WithSubscriber as _;

/// The namespace and the name of the Service.
pub(crate) const SERVICE: (&str, &str) = ("default", "kubernetes");
/// The time from one round of probes to the next, and the timeout of a probe.
const INTERVAL: Duration = Duration::from_secs(1);

/// The result of a probe, from worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    Failed,
    TimedOut,
    /// Any status but 200: the server is starting, stopping or without its store, or denies anonymous requests.
    NotReady,
    Ready,
}

/// Probes `servers` while there are several, and passes those to avoid to `exclude`, for as long as it is polled.
pub(crate) async fn run(
    mut servers: watch::Receiver<BTreeSet<SocketAddr>>,
    exclude: impl Fn(BTreeSet<SocketAddr>),
) {
    let mut clients: BTreeMap<SocketAddr, Option<Client>> = BTreeMap::new();
    let mut excluded = BTreeSet::new();
    loop {
        let mut current = servers.borrow_and_update().clone();
        if current.len() == 1 {
            current.clear();
        }
        clients.retain(|address, _| current.contains(address));
        for address in current {
            clients.entry(address).or_insert_with(|| client(address));
        }
        let next = Instant::now() + INTERVAL;
        let probes = clients.iter();
        let probes = probes
            .map(|(address, client)| async move { (*address, probe(client.as_ref(), next).await) });
        let outcomes: BTreeMap<_, _> = join_all(probes).await.into_iter().collect();
        let worse = worse(&outcomes);
        if worse != excluded {
            tracing::info!(
                ?outcomes,
                excluded = ?worse,
                "changed the API servers that the kubernetes Service uses"
            );
            excluded = worse;
            exclude(excluded.clone());
        }
        if !clients.is_empty() {
            tokio::time::sleep_until(next).await;
        } else if servers.changed().await.is_err() {
            return std::future::pending().await;
        }
    }
}

/// The servers that did worse than the best one; never all of them.
fn worse(outcomes: &BTreeMap<SocketAddr, Outcome>) -> BTreeSet<SocketAddr> {
    let best = outcomes.values().max();
    let worse = outcomes.iter().filter(|(_, outcome)| Some(*outcome) < best);
    worse.map(|(address, _)| *address).collect()
}

/// A client that keeps its connection between probes.
fn client(address: SocketAddr) -> Option<Client> {
    let mut config = Config::new(format!("https://{address}").parse().ok()?);
    config.accept_invalid_certs = true;
    config.root_cert = Some(Vec::new());
    let client = Client::try_from(config);
    let failed = |error: &kube::Error| tracing::warn!(%address, %error, "failed to create an API server probe");
    client.inspect_err(failed).ok()
}

async fn probe(client: Option<&Client>, deadline: Instant) -> Outcome {
    let exchange = async {
        let request = Request::get("/readyz").body(Body::empty()).ok()?;
        let response = client?.send(request).await.ok()?;
        let status = response.status();
        // Only a connection whose response was read is reused.
        response.into_body().collect_bytes().await.ok()?;
        Some(status.is_success())
    };
    // kube logs every failed request as an error.
    let exchange = exchange.with_subscriber(tracing::Dispatch::none());
    match tokio::time::timeout_at(deadline, exchange).await {
        Ok(Some(true)) => Outcome::Ready,
        Ok(Some(false)) => Outcome::NotReady,
        Ok(None) => Outcome::Failed,
        Err(_) => Outcome::TimedOut,
    }
}
