//! Scrapes the kubelets of all nodes through the API server's `nodes/proxy` subresource.

use std::time::Duration;

use futures::StreamExt as _;
use futures::stream;
use http::Request;
use jiff::Timestamp;
use kube::Client;
use reconcile::discovery::Resource;
use reconcile::{FailureLog, call};

use crate::usage::sample::{self, Sample};

/// Maximum concurrent scrapes.
const CONCURRENCY: usize = 64;
/// The timeout of one scrape; the request waits for the slowest.
const SCRAPE_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Debug, thiserror::Error)]
enum ScrapeError {
    #[error(transparent)]
    Path(#[from] http::Error),
    #[error(transparent)]
    Request(#[from] Box<kube::Error>),
    #[error("request timed out")]
    Timeout,
}

/// Scrapes all kubelets and returns their samples by node name, omitting those that fail.
pub(crate) async fn scrape(client: &Client, failures: &FailureLog) -> Vec<(String, Sample)> {
    let nodes = Resource::core("nodes", "Node", false);
    let list = call::list_metadata(client, &nodes.collection("")).await;
    let list = list.unwrap_or_else(|error| {
        failures.warn("list nodes for metrics", "nodes", error);
        Vec::new()
    });
    let names: Vec<String> = list
        .iter()
        .map(|node| call::text(node, "/metadata/name").to_owned())
        .collect();
    let query = stream::iter(names).map(|name| async {
        let path = format!("{}/proxy/metrics/resource", nodes.object("", &name));
        let query = tokio::time::timeout(SCRAPE_TIMEOUT, scrape_node(client, &path));
        let sample = query.await.unwrap_or(Err(ScrapeError::Timeout));
        failures.track("scrape the kubelet's metrics", &name, &sample);
        sample.ok().map(|sample| (name, sample))
    });
    let samples = query.buffer_unordered(CONCURRENCY);
    samples.filter_map(std::future::ready).collect().await
}

async fn scrape_node(client: &Client, path: &str) -> Result<Sample, ScrapeError> {
    let request = Request::get(path).body(Vec::new())?;
    let text = client.request_text(request).await.map_err(Box::new)?;
    Ok(sample::read(&text, Timestamp::now().as_millisecond()))
}
