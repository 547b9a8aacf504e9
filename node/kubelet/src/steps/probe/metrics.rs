//! The `/metrics/probes` endpoint: the results and latency of each container's probes.

use std::collections::BTreeSet;
use std::sync::LazyLock;
use std::time::Instant;

use k8s_openapi::api::core::v1::Pod;
use parking_lot::Mutex;
use prometheus::{HistogramOpts, HistogramVec, IntCounterVec, Opts, Registry};
use telemetry::registry::{encode, register};

use super::ProbeKind;
use crate::base::pod::PodExt as _;

const LABELS: [&str; 6] = [
    "container",
    "namespace",
    "pod",
    "probe_type",
    "pod_uid",
    "result",
];
/// How many of them the latency has.
const OF_LATENCY: usize = 4;

static REGISTRY: LazyLock<Registry> = LazyLock::new(Registry::new);
static RESULTS: LazyLock<IntCounterVec> = LazyLock::new(|| {
    let options = Opts::new("prober_probe_total", "Probes of a container, by result.");
    register(&REGISTRY, IntCounterVec::new(options, &LABELS))
});
static LATENCY: LazyLock<HistogramVec> = LazyLock::new(|| {
    let options = HistogramOpts::new(
        "prober_probe_duration_seconds",
        "Latency of the probes that have not failed.",
    );
    register(&REGISTRY, HistogramVec::new(options, &LABELS[..OF_LATENCY]))
});

/// The series of one pod, which are removed with it.
#[derive(Debug, Default)]
pub(super) struct Series(Mutex<BTreeSet<[String; 6]>>);

impl Series {
    /// Records a probe. One that could not be run has no result.
    pub(super) fn record(
        &self,
        pod: &Pod,
        container: &str,
        kind: ProbeKind,
        has_passed: Option<bool>,
        started: Instant,
    ) {
        let result = match has_passed {
            Some(true) => "successful",
            Some(false) => "failed",
            None => "unknown",
        };
        let kind = format!("{kind:?}");
        let labels = [
            container,
            pod.namespace(),
            pod.name(),
            &kind,
            pod.uid(),
            result,
        ];
        RESULTS.with_label_values(&labels).inc();
        if has_passed != Some(false) {
            let latency = LATENCY.with_label_values(&labels[..OF_LATENCY]);
            latency.observe(started.elapsed().as_secs_f64());
        }
        self.0.lock().insert(labels.map(str::to_owned));
    }
}

impl Drop for Series {
    fn drop(&mut self) {
        // These fail only if there is no such series.
        for labels in &*self.0.get_mut() {
            let _ = RESULTS.remove_label_values(labels);
            let _ = LATENCY.remove_label_values(&labels[..OF_LATENCY]);
        }
    }
}

pub(crate) fn render() -> String {
    encode(&REGISTRY.gather())
}
