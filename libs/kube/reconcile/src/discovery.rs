//! API discovery: reads the resources that the API server serves, and follows changes to them.
//!
//! Discovery documents cannot be watched, but the CRDs and APIServices that change them can. Each change to those
//! triggers a few re-reads, because the documents lag by a moment. Most changes of a CRD leave them as they are, which
//! the ETag of the aggregated document shows with one request.

pub(crate) mod catalog;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use http::HeaderValue;
use http::header::{ACCEPT, ETAG, IF_NONE_MATCH};
use kube::Client;
use serde_json::Value;
use tokio::sync::{Notify, watch};

use crate::informer::{self, Change, Store};
use crate::{Error, FailureLog, call};
pub use catalog::{Catalog, Resource};

/// The delays at which discovery is repeated after a CRD or an APIService changes.
const REFRESH_DELAYS: [Duration; 3] = [
    Duration::from_millis(100),
    Duration::from_secs(1),
    Duration::from_secs(5),
];
/// The retry interval after a partial discovery failure.
const RETRY: Duration = Duration::from_secs(30);
const AGGREGATED: &str = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";

/// Reads the discovery documents. Groups that fail are listed in the catalog.
///
/// # Errors
///
/// If the lists of groups cannot be read.
pub async fn discover(client: &Client) -> Result<Catalog, Error> {
    let core = call::get(client, "/api").await?;
    let groups = call::get(client, "/apis").await?;
    let groups = catalog::groups(&core, &groups);
    let mut lists = BTreeMap::new();
    for version in groups.iter().flat_map(|group| &group.versions) {
        let path = if version.contains('/') {
            format!("/apis/{version}")
        } else {
            format!("/api/{version}")
        };
        lists.insert(version.clone(), call::get(client, &path).await);
    }
    Ok(Catalog::assemble(&groups, lists))
}

/// Keeps `catalog` in sync with the server's discovery, for as long as it is polled.
///
/// # Errors
///
/// If the documents cannot be read at all.
pub async fn follow(client: &Client, catalog: &watch::Sender<Arc<Catalog>>) -> Result<(), Error> {
    let first = discover(client).await?;
    let sources: Vec<Resource> = [
        ("apiextensions.k8s.io", "customresourcedefinitions"),
        ("apiregistration.k8s.io", "apiservices"),
    ]
    .iter()
    .filter_map(|(group, plural)| first.by_plural(group, plural).cloned())
    .filter(|resource| resource.has_verbs(&["list", "watch"]))
    .collect();
    catalog.send_replace(Arc::new(first));
    let changed = Notify::new();
    // The aggregated document can be long behind those of an extension server.
    let has_service_changed = &AtomicBool::new(false);
    let watching = futures::future::join_all(sources.iter().map(|source| {
        let store = Store::default();
        let changed = &changed;
        let is_service = source.plural == "apiservices";
        let api = informer::metadata_api(client, source, "");
        informer::follow(
            api,
            informer::config(),
            store,
            |object| object.metadata.generation,
            // Updates count too: a CRD is served once it is established.
            move |change: Change<Option<i64>>| {
                if !matches!(change, Change::Synced) {
                    has_service_changed.fetch_or(is_service, Ordering::Relaxed);
                    changed.notify_one();
                }
            },
        )
    }));
    let reading = async {
        let failures = FailureLog::default();
        let mut is_stale = false;
        let mut known_tag = None;
        loop {
            let failing = is_stale || !catalog.borrow().failures.is_empty();
            tokio::select! {
                () = changed.notified() => {}
                () = tokio::time::sleep(RETRY), if failing => {}
            }
            let mut may_differ = has_service_changed.swap(false, Ordering::Relaxed) || failing;
            for delay in REFRESH_DELAYS {
                tokio::time::sleep(delay).await;
                let tag = aggregated_tag(client, known_tag.as_ref()).await;
                let is_new = tag != known_tag;
                may_differ |= tag.is_none() || is_new;
                known_tag = tag;
                if !may_differ {
                    continue;
                }
                let found = discover(client).await;
                failures.track("discover API resources", "/apis", &found);
                // The documents may still be behind a new tag.
                is_stale = found.is_err() || is_new;
                if let Ok(now) = found {
                    catalog.send_if_modified(|known| {
                        let has_changed = **known != now;
                        if has_changed {
                            *known = Arc::new(now);
                        }
                        has_changed
                    });
                }
            }
        }
    };
    tokio::select! {
        never = reading => never,
        _ = watching, if !sources.is_empty() => Ok(()),
    }
}

/// The ETag of the aggregated discovery document; `None` if the server gives none.
async fn aggregated_tag(client: &Client, known: Option<&HeaderValue>) -> Option<HeaderValue> {
    let mut request = http::Request::get("/apis").header(ACCEPT, AGGREGATED);
    if let Some(known) = known {
        request = request.header(IF_NONE_MATCH, known);
    }
    let request = request.body(kube::client::Body::empty()).ok()?;
    let response = tokio::time::timeout(RETRY, client.send(request)).await;
    response.ok()?.ok()?.headers().get(ETAG).cloned()
}

fn string(value: &Value, key: &str) -> String {
    value
        .get(key)
        .and_then(Value::as_str)
        .unwrap_or_default()
        .to_owned()
}
