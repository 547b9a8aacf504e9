//! The resource metrics API `metrics.k8s.io/v1beta1`, a built-in metrics-server for `kubectl top` and HPAs.
//!
//! ```text
//! kubelets: /metrics/resource ─▶ sample ─▶ storage: two points per node and container ─┐
//! API server: names and labels of the requested objects ───────────────────────────────┴▶ objects ─▶ response
//! ```
//! Kubelets are scraped on demand, at most every 15 s; without requests nothing runs.
//! `sample`, `storage` and `objects` are pure. Their rules are those of metrics-server (`pkg/storage`).

mod objects;
mod sample;
mod source;
mod storage;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use api::discovery::Extension;
use api::status::{Reason, Status};
use jiff::Timestamp;
use kube::Client;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use reconcile::call;
use reconcile::discovery::Resource;
use serde_json::{Value, json};
use tokio::sync::Mutex;
use tokio::time::Instant;

use storage::Storage;

const GROUP: &str = "metrics.k8s.io";
const VERSION: &str = "v1beta1";

/// How long scraped metrics are reused; the scrape interval of metrics-server.
const MAX_AGE: Duration = Duration::from_secs(15);
/// Older metrics are discarded, even as the start of a window.
const MAX_WINDOW: Duration = Duration::from_secs(60);
/// The window of the first metrics after an idle period.
const FIRST_WINDOW: Duration = Duration::from_secs(1);

/// A get or list request for `NodeMetrics` or `PodMetrics`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Query {
    /// Whether pods are requested rather than nodes.
    pub is_pods: bool,
    /// The namespace of pods; empty for all.
    pub namespace: String,
    /// The name of one object; empty for a list.
    pub name: String,
    /// `labelSelector` of a list.
    pub labels: String,
    /// `fieldSelector` of a list.
    pub fields: String,
}

/// The `metrics.k8s.io` server.
pub struct Usage {
    client: Client,
    failures: reconcile::FailureLog,
    cache: Mutex<Cache>,
}

impl fmt::Debug for Usage {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Usage").finish_non_exhaustive()
    }
}

#[derive(Debug, Default)]
struct Cache {
    metrics: Arc<Storage>,
    /// When the kubelets were last scraped.
    at: Option<Instant>,
}

/// The API's discovery information, with metrics-server's priorities.
#[must_use]
pub fn extension() -> Extension {
    let resource = |name: &str, kind: &str, is_namespaced: bool| {
        json!({
            "name": name, "singularName": "", "namespaced": is_namespaced, "kind": kind,
            "verbs": ["get", "list"],
        })
    };
    Extension {
        group: GROUP.to_owned(),
        version: VERSION.to_owned(),
        group_priority: 100,
        version_priority: 100,
        resources: Some(vec![
            resource("nodes", "NodeMetrics", false),
            resource("pods", "PodMetrics", true),
        ]),
    }
}

impl Usage {
    /// Creates the server with a client that may read nodes and pods, and get `nodes/proxy`.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self {
            client,
            cache: Mutex::default(),
            failures: reconcile::FailureLog::default(),
        }
    }

    /// Returns the metrics of one node or pod, or a list of them: those that exist in the API server and have been
    /// scraped.
    ///
    /// # Errors
    ///
    /// If the object does not exist or has no metrics, or a selector is invalid.
    pub async fn serve(&self, query: &Query) -> Result<Value, Status> {
        let path = path(query);
        let found = match query.name.is_empty() {
            true => call::list_metadata(&self.client, &path).await,
            false => (call::get_metadata(&self.client, &path).await).map(|object| vec![object]),
        };
        let found = found.map_err(api_status)?;
        let metrics = self.metrics().await;
        let kind = match query.is_pods {
            true => "PodMetrics",
            false => "NodeMetrics",
        };
        let version = format!("{GROUP}/{VERSION}");
        let now = Timestamp::now();
        let object = |of: &Value| match query.is_pods {
            true => objects::pod(&metrics, &of["metadata"], now),
            false => objects::node(&metrics, &of["metadata"], now),
        };
        let mut items = found.iter().filter_map(object);
        if query.name.is_empty() {
            return Ok(json!({
                "kind": format!("{kind}List"),
                "apiVersion": version,
                "metadata": {},
                "items": items.collect::<Vec<Value>>(),
            }));
        }
        let mut object = items.next().ok_or_else(|| unknown(query))?;
        object["kind"] = kind.into();
        object["apiVersion"] = version.into();
        Ok(object)
    }

    /// The current metrics. The first request after an idle period waits for a short window to pass.
    async fn metrics(&self) -> Arc<Storage> {
        // Concurrent requests wait for the same scrape.
        let mut cache = self.cache.lock().await;
        let age = cache.at.map(|at| at.elapsed());
        if age.is_some_and(|age| age < MAX_AGE) {
            return cache.metrics.clone();
        }
        let mut before = cache.metrics.clone();
        if age.is_none_or(|age| age > MAX_WINDOW) {
            let samples = source::scrape(&self.client, &self.failures).await;
            before = Arc::new(Storage::default().next(samples));
            tokio::time::sleep(FIRST_WINDOW).await;
        }
        let samples = source::scrape(&self.client, &self.failures).await;
        *cache = Cache {
            metrics: Arc::new(before.next(samples)),
            at: Some(Instant::now()),
        };
        cache.metrics.clone()
    }
}

/// The API path of the requested nodes or pods.
fn path(query: &Query) -> String {
    let resource = match query.is_pods {
        true => Resource::core("pods", "Pod", true),
        false => Resource::core("nodes", "Node", false),
    };
    if !query.name.is_empty() {
        return resource.object(&query.namespace, &query.name);
    }
    let selector = |text| utf8_percent_encode(text, NON_ALPHANUMERIC);
    format!(
        "{}?labelSelector={}&fieldSelector={}",
        resource.collection(&query.namespace),
        selector(&query.labels),
        selector(&query.fields)
    )
}

/// The NotFound status for an object that exists but has no metrics.
fn unknown(query: &Query) -> Status {
    match query.is_pods {
        true => {
            let name = format!("{}/{}", query.namespace, query.name);
            Status::not_found(GROUP, "podmetrics", &name)
        }
        false => Status::not_found(GROUP, "nodemetrics", &query.name),
    }
}

/// Passes on an API server error with its code, reason and message.
fn api_status(error: reconcile::Error) -> Status {
    let reconcile::Error::Call(cause) = &error else {
        return Status::internal(error);
    };
    let kube::Error::Api(status) = &**cause else {
        return Status::internal(error);
    };
    let mut reasons = Reason::ALL.into_iter();
    let reason = reasons.find(|reason| reason.as_str() == status.reason);
    Status {
        code: status.code,
        ..Status::failure(reason.unwrap_or(Reason::Unknown), &status.message)
    }
}

#[cfg(test)]
mod tests;
