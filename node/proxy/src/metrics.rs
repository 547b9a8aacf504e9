//! The proxy's Prometheus metrics, under kube-proxy's names, and the sync status that its health checks report.

use std::sync::LazyLock;
use std::time::Duration;

use jiff::Timestamp;
use parking_lot::Mutex;
use prometheus::{GaugeVec, HistogramVec, IntCounterVec};
use reconcile::metrics::{counter, exponential, gauge, histogram};
use tokio::time::Instant;

/// How long syncs may fail until the proxy is unhealthy; twice the default sync period of Kubernetes.
const UNHEALTHY_AFTER: Duration = Duration::from_secs(60);
const FAMILIES: [&str; 2] = ["IPv4", "IPv6"];

static METRICS: LazyLock<Metrics> = LazyLock::new(|| {
    let family = ["ip_family"];
    let seconds = |name, help| histogram(name, help, &family, &exponential(0.001, 2.0, 15));
    let whole = (1..60)
        .chain((60..120).step_by(5))
        .chain((120..=300).step_by(30));
    let latencies = Vec::from_iter(
        [0.25, 0.5]
            .into_iter()
            .chain(whole.map(|it: u16| it.into())),
    );
    Metrics {
        programming: histogram(
            "kubeproxy_network_programming_duration_seconds",
            "Time from a change of a pod or Service until the rules have it.",
            &family,
            &latencies,
        ),
        all: seconds(
            "kubeproxy_sync_proxy_rules_duration_seconds",
            "Time to sync the rules.",
        ),
        full: seconds(
            "kubeproxy_sync_full_proxy_rules_duration_seconds",
            "Time to rewrite all rules.",
        ),
        partial: seconds(
            "kubeproxy_sync_partial_proxy_rules_duration_seconds",
            "Time to sync the rules of changed Services.",
        ),
        last: gauge(
            "kubeproxy_sync_proxy_rules_last_timestamp_seconds",
            "End of the last successful sync, as Unix time.",
            &family,
        ),
        queued: gauge(
            "kubeproxy_sync_proxy_rules_last_queued_timestamp_seconds",
            "Start of the last sync, as Unix time.",
            &family,
        ),
        failures: counter(
            "kubeproxy_sync_proxy_rules_nftables_sync_failures_total",
            "Syncs that the kernel rejected.",
            &family,
        ),
        healthz: counter(
            "kubeproxy_proxy_healthz_total",
            "Responses of /healthz, by status code.",
            &["code"],
        ),
        livez: counter(
            "kubeproxy_proxy_livez_total",
            "Responses of /livez, by status code.",
            &["code"],
        ),
    }
});

/// By IP family; `None` until its first sync.
static STATUS: Mutex<[Option<SyncStatus>; 2]> = Mutex::new([None; 2]);

struct Metrics {
    programming: HistogramVec,
    all: HistogramVec,
    full: HistogramVec,
    partial: HistogramVec,
    last: GaugeVec,
    queued: GaugeVec,
    failures: IntCounterVec,
    healthz: IntCounterVec,
    livez: IntCounterVec,
}

/// The state of one IP family's rules.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SyncStatus {
    /// The end of the last successful sync.
    pub(crate) updated: Option<Timestamp>,
    failing_since: Option<Instant>,
}

impl SyncStatus {
    pub(crate) fn is_healthy(&self) -> bool {
        self.failing_since
            .is_none_or(|since| since.elapsed() < UNHEALTHY_AFTER)
    }
}

/// The status of each IP family that has rules.
pub(crate) fn status() -> Vec<(&'static str, SyncStatus)> {
    let all = FAMILIES.into_iter().zip(*STATUS.lock());
    all.filter_map(|(family, status)| Some((family, status?)))
        .collect()
}

/// Records the end of a sync.
pub(crate) fn synced(is_ipv6: bool, is_full: bool, started: Instant, has_succeeded: bool) {
    let (index, metrics) = (usize::from(is_ipv6), &*METRICS);
    let (family, seconds) = (&[FAMILIES[index]], started.elapsed().as_secs_f64());
    let kind = if is_full {
        &metrics.full
    } else {
        &metrics.partial
    };
    for histogram in [&metrics.all, kind] {
        histogram.with_label_values(family).observe(seconds);
    }
    let now = Timestamp::now();
    let unix = now.as_duration().as_secs_f64();
    metrics.queued.with_label_values(family).set(unix - seconds);
    metrics
        .failures
        .with_label_values(family)
        .inc_by(u64::from(!has_succeeded));
    let mut all = STATUS.lock();
    let status = all[index].get_or_insert_default();
    if has_succeeded {
        metrics.last.with_label_values(family).set(unix);
        (status.updated, status.failing_since) = (Some(now), None);
    } else {
        status.failing_since.get_or_insert(started);
    }
}

/// Records that the rules have the changes of these IP families and times.
pub(crate) fn programmed(triggers: &[(bool, Timestamp)]) {
    for (is_ipv6, time) in triggers {
        // The time is from another machine's clock.
        let seconds = Timestamp::now()
            .duration_since(*time)
            .as_secs_f64()
            .max(0.0);
        let family = [FAMILIES[usize::from(*is_ipv6)]];
        METRICS
            .programming
            .with_label_values(&family)
            .observe(seconds);
    }
}

/// Counts a response of `/healthz`, or else of `/livez`.
pub(crate) fn probed(is_healthz: bool, code: http::StatusCode) {
    let counter = if is_healthz {
        &METRICS.healthz
    } else {
        &METRICS.livez
    };
    counter.with_label_values(&[code.as_str()]).inc();
}
