//! Request metrics: counts, latency and requests in flight.

use std::time::Instant;

use http::Method;
use prometheus::{HistogramVec, IntCounter, IntCounterVec, IntGauge, IntGaugeVec};

use super::SECONDS;
use crate::chain::info::Info;
use crate::metric_table::MetricTable;

/// The labels of the request metrics.
const LABELS: [&str; 8] = [
    "component",
    "dry_run",
    "group",
    "resource",
    "scope",
    "subresource",
    "verb",
    "version",
];
/// The labels of the metrics without `dry_run`.
const LONG_LABELS: [&str; 7] = [
    "component",
    "group",
    "resource",
    "scope",
    "subresource",
    "verb",
    "version",
];

const COMPONENT: &str = "apiserver";

/// The request counters, gauges and latency histogram.
#[derive(Debug)]
pub struct Requests {
    count: IntCounterVec,
    seconds: HistogramVec,
    sli_seconds: HistogramVec,
    terminations: IntCounterVec,
    mutating: IntGauge,
    reading: IntGauge,
    long: IntGaugeVec,
    watched: IntCounterVec,
}

/// The metric labels of one request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestLabels {
    verb: &'static str,
    scope: &'static str,
    group: String,
    version: String,
    resource: String,
    subresource: String,
    is_dry: bool,
    /// Whether the request is long-running, so that its duration is not recorded as latency.
    is_long: bool,
}

impl RequestLabels {
    /// Returns the labels of a request for a served resource.
    #[must_use]
    pub fn resource(info: &Info, is_apply: bool, is_dry: bool) -> Self {
        let is_connect = crate::connect::is_proxied(&info.resource, &info.subresource);
        let verb = match info.verb {
            _ if is_connect => "CONNECT",
            "patch" if is_apply => "APPLY",
            verb => canonical(verb),
        };
        Self {
            verb,
            scope: scope(info),
            group: info.group.clone(),
            version: info.version.clone(),
            resource: info.resource.clone(),
            subresource: info.subresource.clone(),
            is_dry,
            is_long: is_connect || info.verb == "watch",
        }
    }

    /// Returns the labels of a non-resource request. Only known paths get their own label, or any client could create
    /// unbounded series.
    #[must_use]
    pub fn path(info: &Info) -> Self {
        let first = info.path.split('/').find(|step| !step.is_empty());
        let known = match first {
            Some(step @ ("healthz" | "livez" | "readyz" | "metrics" | "version")) => {
                format!("/{step}")
            }
            _ => String::new(),
        };
        Self {
            verb: canonical(info.verb),
            scope: "",
            group: String::new(),
            version: String::new(),
            resource: String::new(),
            subresource: known,
            is_dry: false,
            is_long: false,
        }
    }

    fn labels(&self) -> [&str; 8] {
        [
            COMPONENT,
            if self.is_dry { "All" } else { "" },
            &self.group,
            &self.resource,
            self.scope,
            &self.subresource,
            self.verb,
            &self.version,
        ]
    }

    fn long_labels(&self) -> [&str; 7] {
        [
            COMPONENT,
            &self.group,
            &self.resource,
            self.scope,
            &self.subresource,
            self.verb,
            &self.version,
        ]
    }
}

fn canonical(verb: &str) -> &'static str {
    match verb {
        "get" => "GET",
        "list" => "LIST",
        "watch" => "WATCH",
        "create" | "post" => "POST",
        "update" | "put" => "PUT",
        "patch" => "PATCH",
        "delete" => "DELETE",
        "deletecollection" => "DELETECOLLECTION",
        "head" => "HEAD",
        "options" => "OPTIONS",
        _ => "other",
    }
}

fn scope(info: &Info) -> &'static str {
    if !info.name.is_empty() || info.verb == "create" {
        "resource"
    } else if !info.namespace.is_empty() {
        "namespace"
    } else {
        "cluster"
    }
}

/// A guard that decrements a gauge when dropped.
#[derive(Debug)]
pub struct Running(IntGauge);

impl Running {
    fn new(gauge: IntGauge) -> Self {
        gauge.inc();
        Self(gauge)
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.0.dec();
    }
}

impl Requests {
    #[rustfmt::skip]
    pub(super) fn new(table: &MetricTable) -> Self {
        let with_code = |labels: &[&'static str]| [&["code"], labels].concat();
        let inflight = table.gauges("apiserver_current_inflight_requests", &["request_kind"],
            "Number of requests in flight.");
        Self {
            mutating: inflight.with_label_values(&["mutating"]),
            reading: inflight.with_label_values(&["readOnly"]),
            count: table.counters("apiserver_request_total", &with_code(&LABELS),
                "Total number of completed requests."),
            seconds: table.histograms("apiserver_request_duration_seconds", &LABELS, &SECONDS,
                "Request latency in seconds."),
            sli_seconds: table.histograms("apiserver_request_sli_duration_seconds", &LONG_LABELS, &SECONDS[2..],
                "Request latency in seconds, without the waits for admission webhooks and flow control."),
            terminations: table.counters("apiserver_request_terminations_total", &with_code(&LONG_LABELS),
                "Requests that were rejected for overload, or timed out."),
            long: table.gauges("apiserver_longrunning_requests", &LONG_LABELS,
                "Number of active long-running requests, such as watches and streams."),
            watched: table.counters("apiserver_watch_events_total", &["group", "resource", "version"],
                "Total number of events sent to watch clients."),
        }
    }

    /// Counts a request as in flight for as long as the returned guard is held.
    #[must_use]
    pub fn start(&self, method: &Method) -> Running {
        let is_reading = matches!(*method, Method::GET | Method::HEAD | Method::OPTIONS);
        let gauge = if is_reading {
            &self.reading
        } else {
            &self.mutating
        };
        Running::new(gauge.clone())
    }

    /// Records a completed request with its status code.
    pub(crate) fn record_response(&self, request: &RequestLabels, code: u16, since: Instant) {
        let labels = request.labels();
        let text = code.to_string();
        let mut all = [""; 9];
        all[0] = text.as_str();
        all[1..].copy_from_slice(&labels);
        self.count.with_label_values(&all).inc();
        if !request.is_long {
            let took = since.elapsed();
            self.seconds
                .with_label_values(&labels)
                .observe(took.as_secs_f64());
            let own = took.saturating_sub(crate::wait_time::total());
            self.sli_seconds
                .with_label_values(&request.long_labels())
                .observe(own.as_secs_f64());
        }
    }

    /// Counts a request that the server has ended to protect itself.
    pub(crate) fn terminated(&self, request: &RequestLabels, code: &str) {
        let labels = [&[code], request.long_labels().as_slice()].concat();
        self.terminations.with_label_values(&labels).inc();
    }

    /// Counts a long-running request for as long as the returned guard is held.
    #[must_use]
    pub fn running(&self, labels: &RequestLabels) -> Running {
        Running::new(self.long.with_label_values(&labels.long_labels()))
    }

    /// Counts the events of a watch.
    #[must_use]
    pub fn events(&self, info: &Info) -> IntCounter {
        let labels = [&*info.group, &*info.resource, &*info.version];
        self.watched.with_label_values(&labels)
    }
}
