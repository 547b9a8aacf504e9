//! Prometheus metrics of the API server, under kube-apiserver's names.
//!
//! Dashboards and load tests written for Kubernetes depend on these names, labels and histogram buckets, so they match
//! exactly. Recording is one map lookup and an atomic addition.
//! A scrape also returns the process-wide registry, where controllers and a scheduler in this process keep theirs.

mod aggregator;
mod process;
mod request;

use std::sync::Arc;

use prometheus::{IntCounterVec, IntGaugeVec, TextEncoder};
use telemetry::health::HealthMetrics;
use telemetry::registry::register;
use telemetry::targets::Host;

pub(crate) use crate::storage::timings::Timings;
pub(crate) use request::{RequestLabels, Requests};

use crate::cache::Cache;
use crate::metric_table::MetricTable;
use crate::registry::Served;

/// The content type of `/metrics`.
pub(crate) const MEDIA: &str = "text/plain; version=0.0.4; charset=utf-8; escaping=underscores";

/// The buckets of the latency histograms, in seconds.
const SECONDS: [f64; 23] = [
    0.005, 0.025, 0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1.0, 1.25, 1.5, 2.0, 3.0, 4.0, 5.0, 6.0, 8.0,
    10.0, 15.0, 20.0, 30.0, 45.0, 60.0,
];

/// The server's metrics and their registry.
#[derive(Debug)]
pub struct Metrics {
    pub(crate) table: MetricTable,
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

impl Default for Metrics {
    #[rustfmt::skip]
    fn default() -> Self {
        let table = MetricTable::default();
        let _ = register(&table.0, Ok(crate::authn::expiration::SECONDS_LEFT.clone()));
        add_build_info(&table);
        Self {
            requests: Requests::new(&table),
            store: Arc::new(Timings::new(&table, &SECONDS)),
            webhooks: crate::webhook_endpoint::Metrics::new(&table),
            aggregator: aggregator::Aggregator::new(&table),
            health: HealthMetrics::default(),
            process: process::Process::new(&table),
            section_fallbacks: table.counters("pintle_apiserver_section_fallbacks_total", &["reason"],
                "Writes of a kind that can go by section which processed the whole object, by reason."),
            writes_by_section: table.counters("pintle_apiserver_writes_by_section_total", &["resource"],
                "Writes that did not process the whole object, by resource."),
            objects: table.gauges("apiserver_storage_objects", &["resource"],
                "Number of stored objects, by resource."),
            resources: table.gauges("apiserver_resource_objects", &["group", "resource"],
                "Number of stored objects, by group and resource."),
            table,
        }
    }
}

impl Metrics {
    /// Renders all metrics in the Prometheus text format, with current object counts.
    ///
    /// # Errors
    /// A metric cannot be encoded.
    pub(crate) fn gather(&self, served: &Served, cache: &Cache) -> prometheus::Result<String> {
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
        TextEncoder::new().encode_utf8(&self.table.0.gather(), &mut text)?;
        // A kubelet in this process exports those of the node, which would otherwise be counted twice.
        let mut components = prometheus::gather();
        components.retain(|family| Host::ApiServer.exports(family.name()));
        TextEncoder::new().encode_utf8(&components, &mut text)?;
        Ok(text)
    }
}

/// Registers `kubernetes_build_info`, with the values of `/version`.
fn add_build_info(table: &MetricTable) {
    let fields = [
        ("build_date", "buildDate"),
        ("compiler", "compiler"),
        ("git_commit", "gitCommit"),
        ("git_tree_state", "gitTreeState"),
        ("git_version", "gitVersion"),
        ("go_version", "goVersion"),
        ("major", "major"),
        ("minor", "minor"),
        ("platform", "platform"),
    ];
    let help = "Build and version information, as labels. The value is always 1.";
    let info = table.gauges("kubernetes_build_info", &fields.map(|it| it.0), help);
    let version = crate::documents::version();
    let values = fields.map(|it| version[it.1].as_str().unwrap_or_default());
    info.with_label_values(&values).set(1);
}

#[cfg(test)]
mod tests;
