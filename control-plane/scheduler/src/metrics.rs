//! The scheduler's Prometheus metrics, under kube-scheduler's names.

use std::sync::LazyLock;

use prometheus::{Gauge, GaugeVec, HistogramVec, IntCounterVec};
use reconcile::metrics::{NO_LABELS, counter, exponential, gauge, histogram};
use tokio::time::Instant;

use crate::view::Pod;

static METRICS: LazyLock<Metrics> = LazyLock::new(|| {
    let (seconds, labels) = (exponential(0.001, 2.0, 15), ["profile", "result"]);
    Metrics {
        attempts: counter(
            "scheduler_schedule_attempts_total",
            "Attempts to schedule a pod, by result.",
            &labels,
        ),
        attempt_seconds: histogram(
            "scheduler_scheduling_attempt_duration_seconds",
            "Time to choose a node and bind the pod.",
            &labels,
            &seconds,
        ),
        algorithm_seconds: histogram(
            "scheduler_scheduling_algorithm_duration_seconds",
            "Time to choose a node.",
            &[],
            &seconds,
        ),
        pod_seconds: histogram(
            "scheduler_pod_scheduling_sli_duration_seconds",
            "Time from a pod's first attempt until it is bound.",
            &["attempts"],
            &exponential(0.01, 2.0, 20),
        ),
        pod_attempts: histogram(
            "scheduler_pod_scheduling_attempts",
            "Attempts that a bound pod has needed.",
            &[],
            &exponential(1.0, 2.0, 5),
        ),
        pending: gauge(
            "scheduler_pending_pods",
            "Pods that wait to be scheduled, by queue.",
            &["queue"],
        ),
        preemptions: counter(
            "scheduler_preemption_attempts_total",
            "Searches for pods to preempt.",
            &[],
        ),
        victims: histogram(
            "scheduler_preemption_victims",
            "Pods chosen by one preemption.",
            &[],
            &exponential(1.0, 2.0, 7),
        ),
    }
});

struct Metrics {
    attempts: IntCounterVec,
    attempt_seconds: HistogramVec,
    algorithm_seconds: HistogramVec,
    pod_seconds: HistogramVec,
    pod_attempts: HistogramVec,
    pending: GaugeVec,
    preemptions: IntCounterVec,
    victims: HistogramVec,
}

/// The `scheduler_pending_pods` gauges of a running scheduler. They return to 0 when it stops.
pub(crate) struct PendingPods([Gauge; 4]);

impl PendingPods {
    pub(crate) fn new() -> Self {
        let queues = ["active", "backoff", "unschedulable", "gated"];
        Self(queues.map(|queue| METRICS.pending.with_label_values(&[queue])))
    }

    /// Sets the gauges to the result of [`crate::queue::Queue::lengths`].
    pub(crate) fn set(&self, lengths: [usize; 4]) {
        for (gauge, length) in self.0.iter().zip(lengths) {
            gauge.set(length as f64);
        }
    }
}

impl Drop for PendingPods {
    fn drop(&mut self) {
        self.set([0; 4]);
    }
}

/// Records the end of a scheduling cycle.
pub(crate) fn decided(started: Instant) {
    let seconds = METRICS.algorithm_seconds.with_label_values(NO_LABELS);
    seconds.observe(started.elapsed().as_secs_f64());
}

/// Records the end of an attempt, whose result is `scheduled`, `unschedulable` or `error`.
pub(crate) fn attempted(pod: &Pod, result: &str, started: Instant) {
    let labels: [&str; 2] = [&pod.scheduler, result];
    METRICS.attempts.with_label_values(&labels).inc();
    let seconds = METRICS.attempt_seconds.with_label_values(&labels);
    seconds.observe(started.elapsed().as_secs_f64());
}

/// Records a bound pod, with the number of its attempts and the time of the first.
pub(crate) fn scheduled((attempts, first): (u32, Instant)) {
    let label = match attempts {
        ..15 => attempts.to_string(),
        _ => "15+".to_owned(),
    };
    let seconds = METRICS.pod_seconds.with_label_values(&[label]);
    seconds.observe(first.elapsed().as_secs_f64());
    METRICS
        .pod_attempts
        .with_label_values(NO_LABELS)
        .observe(attempts.into());
}

/// Records a search for pods to preempt, and the number of victims if it found some.
pub(crate) fn preempted(victims: Option<usize>) {
    METRICS.preemptions.with_label_values(NO_LABELS).inc();
    if let Some(victims) = victims {
        METRICS
            .victims
            .with_label_values(NO_LABELS)
            .observe(victims as f64);
    }
}
