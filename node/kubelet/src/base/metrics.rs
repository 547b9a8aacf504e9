//! The kubelet's counters and histograms, under Kubernetes' names. Its server adds the gauges of pods at each scrape.

use std::sync::LazyLock;
use std::time::Instant;

use prometheus::{HistogramVec, IntCounterVec};
use reconcile::metrics::{NO_LABELS, counter, exponential, histogram};
use telemetry::health::HealthMetrics;

use crate::base::pod::Kind;

/// The results of the kubelet's health checks.
pub(crate) static HEALTH: LazyLock<HealthMetrics> = LazyLock::new(HealthMetrics::default);

static METRICS: LazyLock<Metrics> = LazyLock::new(|| {
    let (operation, seconds) = (["operation_type"], prometheus::DEFAULT_BUCKETS);
    #[rustfmt::skip]
    let start_seconds = [
        0.5, 1.0, 2.0, 3.0, 4.0, 5.0, 6.0, 8.0, 10.0, 20.0, 30.0, 45.0, 60.0, 120.0, 180.0, 240.0, 300.0, 360.0, 480.0,
        600.0, 900.0, 1200.0, 1800.0, 2700.0, 3600.0,
    ];
    Metrics {
        operations: counter(
            "kubelet_runtime_operations_total",
            "Calls to the container runtime.",
            &operation,
        ),
        operation_errors: counter(
            "kubelet_runtime_operations_errors_total",
            "Failed calls to the container runtime.",
            &operation,
        ),
        operation_seconds: histogram(
            "kubelet_runtime_operations_duration_seconds",
            "Latency of calls to the container runtime.",
            &operation,
            &exponential(0.005, 2.5, 14),
        ),
        sync_seconds: histogram(
            "kubelet_pod_worker_duration_seconds",
            "Time to sync one pod.",
            &operation,
            seconds,
        ),
        start_seconds: histogram(
            "kubelet_pod_start_duration_seconds",
            "Time from first seeing a pod until it is running.",
            &[],
            &start_seconds,
        ),
        relist_seconds: histogram(
            "kubelet_pleg_relist_duration_seconds",
            "Time to list all containers.",
            &[],
            seconds,
        ),
        relist_interval: histogram(
            "kubelet_pleg_relist_interval_seconds",
            "Time between the starts of two relists.",
            &[],
            seconds,
        ),
        cgroup_seconds: histogram(
            "kubelet_cgroup_manager_duration_seconds",
            "Time to create, update or destroy a pod's cgroup.",
            &operation,
            seconds,
        ),
        pods: counter(
            "kubelet_started_pods_total",
            "Attempts to start a pod sandbox.",
            &[],
        ),
        containers: counter(
            "kubelet_started_containers_total",
            "Attempts to start a container.",
            &["container_type"],
        ),
        evictions: counter(
            "kubelet_evictions",
            "Pods evicted under node pressure.",
            &["eviction_signal"],
        ),
    }
});

struct Metrics {
    operations: IntCounterVec,
    operation_errors: IntCounterVec,
    operation_seconds: HistogramVec,
    sync_seconds: HistogramVec,
    start_seconds: HistogramVec,
    relist_seconds: HistogramVec,
    relist_interval: HistogramVec,
    cgroup_seconds: HistogramVec,
    pods: IntCounterVec,
    containers: IntCounterVec,
    evictions: IntCounterVec,
}

/// Records a call to the container runtime.
pub(crate) fn runtime_called(operation: &str, started: Instant, has_failed: bool) {
    METRICS.operations.with_label_values(&[operation]).inc();
    observe(&METRICS.operation_seconds, &[operation], started);
    if has_failed {
        METRICS
            .operation_errors
            .with_label_values(&[operation])
            .inc();
    }
}

/// Records a pod's first sync, or a later one.
pub(crate) fn pod_synced(is_first: bool, started: Instant) {
    observe(
        &METRICS.sync_seconds,
        &[if is_first { "create" } else { "sync" }],
        started,
    );
}

pub(crate) fn pod_running(first_seen: Instant) {
    observe(&METRICS.start_seconds, NO_LABELS, first_seen);
}

pub(crate) fn cgroup_changed(operation: &str, started: Instant) {
    observe(&METRICS.cgroup_seconds, &[operation], started);
}

/// Records the start of a relist that follows another.
pub(crate) fn relisting(previous: Instant) {
    observe(&METRICS.relist_interval, NO_LABELS, previous);
}

pub(crate) fn relisted(started: Instant) {
    observe(&METRICS.relist_seconds, NO_LABELS, started);
}

pub(crate) fn starting_pod() {
    METRICS.pods.with_label_values(NO_LABELS).inc();
}

pub(crate) fn starting_container(kind: Kind) {
    let kind = match kind {
        Kind::Regular => "container",
        Kind::Init | Kind::Sidecar => "init_container",
        Kind::Ephemeral => "ephemeral_container",
    };
    METRICS.containers.with_label_values(&[kind]).inc();
}

pub(crate) fn evicted(signal: &str) {
    METRICS.evictions.with_label_values(&[signal]).inc();
}

fn observe(histogram: &HistogramVec, labels: &[&str], started: Instant) {
    histogram
        .with_label_values(labels)
        .observe(started.elapsed().as_secs_f64());
}
