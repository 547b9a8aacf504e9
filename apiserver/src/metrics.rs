//! Prometheus metrics of the API server, under kube-apiserver's names.
//!
//! Dashboards and load tests written for Kubernetes depend on these names, labels and histogram buckets, so they match
//! exactly. Recording is one map lookup and an atomic addition.
//! A scrape also returns the process-wide registry, where controllers and a scheduler in this process keep theirs.

mod aggregator;
mod process;
mod request;

use std::sync::Arc;

use prometheus::core::Collector;
use prometheus::{IntCounterVec, IntGaugeVec, Opts, Registry, TextEncoder};
use telemetry::health::HealthMetrics;
use telemetry::targets::Host;

pub use crate::storage::timings::{Operation, Timings};
pub use request::{RequestLabels, Requests, Running};

use crate::cache::Cache;
use crate::registry::Served;

/// The content type of `/metrics`.
pub const MEDIA: &str = "text/plain; version=0.0.4; charset=utf-8; escaping=underscores";

/// The buckets of the latency histograms, in seconds.
const SECONDS: [f64; 23] = [
    0.005, 0.025, 0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1.0, 1.25, 1.5, 2.0, 3.0, 4.0, 5.0, 6.0, 8.0,
    10.0, 15.0, 20.0, 30.0, 45.0, 60.0,
];

/// The server's metrics and their registry.
#[derive(Debug)]
pub struct Metrics {
    registry: Registry,
    /// The request metrics.
    pub requests: Requests,
    /// The metrics of etcd requests.
    pub store: Arc<Timings>,
    pub(crate) webhooks: crate::webhook_endpoint::Metrics,
    pub(crate) aggregator: aggregator::Aggregator,
    pub(crate) health: HealthMetrics,
    pub(crate) writes_by_section: IntCounterVec,
    pub(crate) section_fallbacks: IntCounterVec,
    objects: IntGaugeVec,
    resources: IntGaugeVec,
    process: process::Process,
}

/// Adds metrics to a registry.
struct Register(Registry);

impl Register {
    fn add<C: Collector + Clone + 'static>(
        &self,
        result: prometheus::Result<C>,
    ) -> prometheus::Result<C> {
        let result = result?;
        self.0.register(Box::new(result.clone()))?;
        Ok(result)
    }

    fn gauges(&self, name: &str, help: &str, labels: &[&str]) -> prometheus::Result<IntGaugeVec> {
        self.add(IntGaugeVec::new(Opts::new(name, help), labels))
    }
}

impl Metrics {
    /// Creates and registers all metrics.
    ///
    /// # Errors
    /// Two metrics have the same name.
    pub fn new() -> prometheus::Result<Self> {
        let register = Register(Registry::new());
        let result = Self {
            requests: Requests::new(&register)?,
            store: Arc::new(Timings::new(&register.0, &SECONDS)?),
            webhooks: crate::webhook_endpoint::Metrics::new(&register.0)?,
            aggregator: aggregator::Aggregator::new(&register)?,
            health: HealthMetrics::default(),
            section_fallbacks: register.add(IntCounterVec::new(
                Opts::new(
                    "pintle_apiserver_section_fallbacks_total",
                    "Writes of a kind that can go by section which processed the whole object, by reason.",
                ),
                &["reason"],
            ))?,
            writes_by_section: register.add(IntCounterVec::new(
                Opts::new(
                    "pintle_apiserver_writes_by_section_total",
                    "Writes that did not process the whole object, by resource.",
                ),
                &["resource"],
            ))?,
            objects: register.gauges(
                "apiserver_storage_objects",
                "Number of stored objects, by resource.",
                &["resource"],
            )?,
            resources: register.gauges(
                "apiserver_resource_objects",
                "Number of stored objects, by group and resource.",
                &["group", "resource"],
            )?,
            process: process::Process::new(&register)?,
            registry: register.0.clone(),
        };
        register.add(Ok(crate::authn::expiration::SECONDS_LEFT.clone()))?;
        build(&register)?;
        Ok(result)
    }

    pub(crate) fn registry(&self) -> &Registry {
        &self.registry
    }

    /// Renders all metrics in the Prometheus text format, with current object counts.
    ///
    /// # Errors
    /// A metric cannot be encoded.
    pub fn gather(&self, served: &Served, cache: &Cache) -> prometheus::Result<String> {
        self.process.refresh();
        self.objects.reset();
        self.resources.reset();
        for (prefix, endpoint) in served.resource_prefixes() {
            let count = cache.object_count(prefix);
            let (group, plural) = (&*endpoint.group, &*endpoint.plural);
            let qualified = match group {
                "" => plural.to_owned(),
                group => format!("{plural}.{group}"),
            };
            self.objects.with_label_values(&[&*qualified]).set(count);
            self.resources
                .with_label_values(&[group, plural])
                .set(count);
        }
        let mut text = String::with_capacity(256 * 1024);
        TextEncoder::new().encode_utf8(&self.registry.gather(), &mut text)?;
        // A kubelet in this process exports those of the node, which would otherwise be counted twice.
        let mut components = prometheus::gather();
        components.retain(|family| Host::ApiServer.exports(family.name()));
        TextEncoder::new().encode_utf8(&components, &mut text)?;
        Ok(text)
    }
}

/// Registers `kubernetes_build_info`.
fn build(register: &Register) -> prometheus::Result<()> {
    let labels = [
        "build_date",
        "compiler",
        "git_commit",
        "git_tree_state",
        "git_version",
        "go_version",
        "major",
        "minor",
        "platform",
    ];
    let info = register.gauges(
        "kubernetes_build_info",
        "Build and version information, as labels. The value is always 1.",
        &labels,
    )?;
    let version = crate::documents::version();
    let text = |key: &str| version[key].as_str().unwrap_or_default().to_owned();
    let values = [
        text("buildDate"),
        text("compiler"),
        text("gitCommit"),
        text("gitTreeState"),
        text("gitVersion"),
        text("goVersion"),
        text("major"),
        text("minor"),
        text("platform"),
    ];
    info.with_label_values(&values).set(1);
    Ok(())
}

#[cfg(test)]
mod tests;
