//! Availability and discovery probe of one extension API server.
//!
//! A probe is one request whose response yields both. It is repeated every 30 seconds, immediately when the Service or
//! its endpoints change, and sooner (with exponential backoff) while the server does not respond.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use faults::Backoff;
use futures::future::select_ok;
use jiff::Timestamp;
use serde_json::Value;
use tokio::sync::watch;

use super::available::{self, Availability};
use super::remote::Remote;
use super::{APISERVICES, STORAGE_PREFIX};
use crate::cache::{Cache, Entry};
use crate::connect::authority;
use crate::object::time;
use crate::server::Server;
use crate::service_resolver::{SERVICE, SLICES};
use crate::storage::keys;

/// The interval between probes.
const PROBE_INTERVAL: Duration = Duration::from_secs(30);
/// The delay after the first failed probe; it doubles with each further failure.
const INITIAL_BACKOFF: Duration = Duration::from_millis(250);
/// The timeout of one probe request.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);
/// How many concurrent retries follow a failed request before the server counts as unavailable. It may have several
/// endpoints.
const PARALLEL_RETRIES: usize = 4;

/// The discovery and OpenAPI information of one server.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Found {
    /// The `APIResource`s from its discovery document; `None` if discovery failed.
    pub(super) resources: Option<Vec<Value>>,
    /// The entry for the group version in its index of OpenAPI documents.
    pub(super) open_api: Option<Value>,
}

/// The probe results of all servers, by APIService name.
pub(super) type ProbeResults = watch::Sender<BTreeMap<String, Found>>;

/// Probes the server of an APIService for as long as the future is polled. `path` is that of the group version:
/// `apis/<group>/<version>`.
pub(super) async fn run(
    server: Arc<Server>,
    remote: Arc<Remote>,
    (name, path): (String, String),
    findings: Arc<ProbeResults>,
) {
    let cache = &server.cache;
    let mut backoff = Backoff::new(INITIAL_BACKOFF, PROBE_INTERVAL);
    loop {
        // Subscribe before probing, so that no change is missed.
        let mut changes = [keys::SERVICES, SLICES].map(|prefix| {
            let snapshot = cache.snapshot(prefix);
            cache.bucket(prefix).follow_on(&snapshot)
        });
        let probed = probe(cache, &remote, &path).await;
        let (verdict, found) = match probed {
            Ok(found) => (Availability::passed(), found),
            Err(verdict) => (verdict, Found::default()),
        };
        // Publish the discovery data before the status reports the server as available.
        findings.send_if_modified(|all| {
            let is_new = all.get(&name) != Some(&found);
            if is_new {
                all.insert(name.clone(), found);
            }
            is_new
        });
        write(&server, &name, &verdict).await;
        let delay = if verdict.reason == FAILED {
            backoff.next_delay()
        } else {
            backoff.reset();
            PROBE_INTERVAL
        };
        let reference = &remote.reference;
        let is_service = |entry: &Entry| *entry.key == *reference.key();
        let is_slice = |entry: &Entry| {
            entry.namespace() == reference.namespace
                && entry.label(SERVICE) == Some(&reference.name)
        };
        let [services, slices] = &mut changes;
        tokio::select! {
            () = services.more_of(is_service) => {}
            () = slices.more_of(is_slice) => {}
            () = tokio::time::sleep(delay) => {}
        }
    }
}

/// The condition reason for a failed probe.
const FAILED: &str = "FailedDiscoveryCheck";

async fn probe(cache: &Cache, remote: &Remote, path: &str) -> Result<Found, Availability> {
    let (service, slices) = remote.objects(cache);
    available::precheck(&remote.reference, service.as_ref(), &slices)?;
    let fetch = || Box::pin(listed(cache, remote, path));
    let list = match fetch().await {
        Ok(list) => list,
        Err(_) => {
            let again = select_ok((0..PARALLEL_RETRIES).map(|_| fetch())).await;
            again?.0
        }
    };
    let list: Value = serde_json::from_slice(&list).unwrap_or_default();
    Ok(Found {
        resources: Some(list["resources"].as_array().cloned().unwrap_or_default()),
        open_api: open_api(cache, remote, path).await,
    })
}

/// Fetches the server's discovery document for the group version.
async fn listed(cache: &Cache, remote: &Remote, path: &str) -> Result<Bytes, Availability> {
    let unavailable = |why: String| Availability::not(FAILED, why);
    let address = remote.address(cache);
    let address = address.map_err(|why| unavailable(why.to_string()))?;
    let url = format!("https://{}/{path}", authority(&address.0, address.1));
    let failed =
        |why: String| unavailable(format!("failing or missing response from {url}: {why}"));
    match tokio::time::timeout(PROBE_TIMEOUT, remote.get(&address, &format!("/{path}"))).await {
        Ok(Ok((200..=299, list))) => Ok(list),
        // A redirect counts as available.
        Ok(Ok((300..=399, _))) => Ok(Bytes::new()),
        Ok(Ok((code, _))) => Err(failed(format!("bad status from {url}: {code}"))),
        Ok(Err(why)) => Err(failed(format!("Get {url:?}: {why}"))),
        Err(_) => Err(unavailable(format!("timed out waiting for {url}"))),
    }
}

/// The entry for the group version in the server's index of OpenAPI documents, if it has one.
async fn open_api(cache: &Cache, remote: &Remote, path: &str) -> Option<Value> {
    let address = remote.address(cache).ok()?;
    let response = tokio::time::timeout(PROBE_TIMEOUT, remote.get(&address, "/openapi/v3"));
    let (code, index) = response.await.ok()?.ok()?;
    let index: Value = serde_json::from_slice(&index)
        .ok()
        .filter(|_| code == 200)?;
    index["paths"].get(path).cloned()
}

/// Updates the APIService's condition, unless it is current.
async fn write(server: &Server, name: &str, verdict: &Availability) {
    let known = server.cache.bucket(STORAGE_PREFIX).get(name);
    let known = known.and_then(|entry| entry.tree().ok());
    if known.is_none_or(|object| available::has_condition(&object, verdict)) {
        return;
    }
    let now = time(Timestamp::now());
    let change = |found: &mut Value| available::set(found, verdict, &now);
    let written = server.change_own(APISERVICES, "", name, "status", change);
    if let Err(error) = written.await {
        tracing::warn!(name, %error, "failed to update the status of an APIService");
    }
}
