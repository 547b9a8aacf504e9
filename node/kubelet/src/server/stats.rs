//! Node and pod stats: the Summary API and the Prometheus metrics endpoints.
//!
//! ```text
//! /proc ─▶ node (pure) ─┐
//! runtime (CRI) ─▶ pods ┴─▶ summary    JSON that eviction tools and autoscalers read
//!                          ├▶ resource   the metrics that metrics-server reads
//!                          └▶ cadvisor   the metrics that dashboards read, with those of cgroups and sandboxes
//! ```

mod cadvisor;
mod kubelet;
mod node;
mod pods;
mod rates;
mod resource;
mod sandboxes;
mod summary;
mod system;
mod volumes;

use jiff::Timestamp;
use telemetry::targets::{self, Host};

use super::Server;
use super::exec::first;
use super::reply::{Reply, Response, json, metrics};
use node::Node;

/// The state kept between scrapes.
#[derive(Debug)]
pub(super) struct StatsState {
    started: Timestamp,
    rates: rates::Rates,
    sandboxes: sandboxes::Cache,
}

impl Default for StatsState {
    fn default() -> Self {
        Self {
            started: Timestamp::now(),
            rates: rates::Rates::default(),
            sandboxes: sandboxes::Cache::default(),
        }
    }
}

/// Serves `/stats/summary`, optionally with only CPU and memory.
pub(super) async fn summary(server: &Server, query: Option<&str>) -> Result<Response, Reply> {
    let parameter = first(query.unwrap_or_default(), "only_cpu_and_memory");
    let is_short = parameter.as_deref() == Some("true");
    // A rate needs two samples.
    if !server.stats.rates.keep_recent(Timestamp::now()) {
        summarize(server, true).await?;
        tokio::time::sleep(rates::WINDOW_MIN).await;
    }
    Ok(json(&summarize(server, is_short).await?))
}

async fn summarize(server: &Server, is_short: bool) -> Result<serde_json::Value, Reply> {
    let failed = |error: String| Reply::internal(format!("Internal Error: {error}"));
    let node = Node::read(&server.root, server.capacity)
        .map_err(|error| failed(format!("failed to get node info: {error}")))?;
    let endpoint = server.config["containerRuntimeEndpoint"].as_str();
    let mut system =
        system::sample(&node, endpoint.unwrap_or_default(), server.cgroups.as_ref()).await;
    let pods = pods::list(server).await;
    let mut pods = pods.map_err(|error| failed(format!("failed to list pod stats: {error}")))?;
    let rates = &server.stats.rates;
    for pod in &mut pods {
        rates.fill(&pod.sandbox, &mut pod.cpu);
    }
    let containers = pods.iter_mut().flat_map(|pod| &mut pod.containers);
    for container in containers.chain(&mut system) {
        rates.fill(&container.id, &mut container.cpu);
    }
    let rate = rates.add("node", node.time, node.cpu);
    let images = match is_short {
        true => None,
        false => pods::images(server).await,
    };
    let mut summary = summary::write(&server.node, &node, rate, &pods, images.as_ref(), is_short);
    if !is_short {
        summary::add_volumes(&mut summary, node.time, &volumes::measure(server).await);
        summary::add_local_files(&mut summary, &node, &volumes::measure_local(server).await);
    }
    summary::add_system_containers(&mut summary, &node, &system);
    Ok(summary)
}

/// Serves `/metrics/resource`, which metrics-server scrapes.
pub(super) async fn resource(server: &Server) -> Response {
    let node = Node::read(&server.root, server.capacity);
    let pods = pods::list(server).await;
    if let Err(error) = &pods {
        tracing::warn!(%error, "failed to get pod stats from container runtime");
    }
    let both = node.ok().zip(pods.ok());
    metrics(resource::write(
        both.as_ref().map(|(node, pods)| (node, &pods[..])),
    ))
}

/// Serves `/metrics/cadvisor`.
pub(super) async fn cadvisor(server: &Server) -> Result<Response, Reply> {
    let node = Node::read(&server.root, server.capacity).unwrap_or_default();
    let pods = pods::list(server).await.unwrap_or_else(|error| {
        tracing::warn!(%error, "failed to get pod stats from container runtime");
        Vec::new()
    });
    let sandboxes = server.stats.sandboxes.of(&server.runtime, &pods).await;
    let classes = Vec::from_iter(server.cgroups.iter().flat_map(crate::host::cgroup::classes));
    let writing =
        tokio::task::spawn_blocking(move || cadvisor::write(&node, &classes, &pods, &sandboxes));
    writing.await.map(metrics).map_err(Reply::internal)
}

/// The kubelet's own metrics, or those of another component of its process.
pub(super) async fn own(server: &Server, query: Option<&str>) -> Result<Response, Reply> {
    if let Some(component) = first(query.unwrap_or_default(), targets::PARAMETER) {
        let scraped = Host::Kubelet.scrape(&component).await.map(metrics);
        return scraped.map_err(|error| Reply::new(error.status(), error.to_string()));
    }
    let pods = server.pods.all();
    let text =
        kubelet::write(&server.node, &pods) + &volumes::metrics(&volumes::measure(server).await);
    Ok(metrics(
        text + &kubelet::terminations(&server.pods.terminations()),
    ))
}

/// Handles `/metrics/probes`.
pub(super) fn probes(server: &Server) -> Response {
    metrics(crate::steps::probe::metrics::render() + &kubelet::started(server.stats.started))
}

fn seconds(nanoseconds: u64) -> f64 {
    nanoseconds as f64 / 1e9
}

#[cfg(test)]
mod tests;
