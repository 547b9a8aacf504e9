//! gRPC server metrics by method and status code, as go-grpc-prometheus exports them.
//!
//! Every method and code is exported from the start, at zero, so that `rate()` sees the first failure. A call costs one
//! table lookup by path and three atomic additions.

use super::Error;
use super::register::Register;
use prometheus::{Histogram, HistogramOpts, HistogramVec, IntCounter};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Instant;

/// etcd serves this method too, so its series exist.
const HEALTH_LIST: proto::Method = proto::Method {
    service: "grpc.health.v1.Health",
    name: "List",
    streams_requests: false,
    streams_responses: false,
};

/// The names of the status codes, indexed by number.
const CODES: [&str; 17] = [
    "OK",
    "Canceled",
    "Unknown",
    "InvalidArgument",
    "DeadlineExceeded",
    "NotFound",
    "AlreadyExists",
    "PermissionDenied",
    "ResourceExhausted",
    "FailedPrecondition",
    "Aborted",
    "OutOfRange",
    "Unimplemented",
    "Internal",
    "Unavailable",
    "DataLoss",
    "Unauthenticated",
];

/// A gRPC status code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Code(u8);

impl Code {
    /// The client canceled the call.
    pub(crate) const CANCELED: Code = Code(1);
    /// The outcome is not known.
    pub(crate) const UNKNOWN: Code = Code(2);

    pub(crate) fn of<T>(result: &tonic::Result<T>) -> Self {
        Self(
            result
                .as_ref()
                .map_or_else(|status| status.code() as u8, |_| 0),
        )
    }

    /// Returns its name, as in the metrics.
    #[must_use]
    pub fn name(self) -> &'static str {
        CODES[usize::from(self.0)]
    }

    /// Returns the numeric status code.
    #[must_use]
    pub fn number(self) -> i32 {
        self.0.into()
    }

    /// Reads the text of a `grpc-status`.
    #[must_use]
    pub fn parse(status: &[u8]) -> Self {
        let number = std::str::from_utf8(status)
            .ok()
            .and_then(|text| text.parse::<u8>().ok());
        number
            .filter(|number| usize::from(*number) < CODES.len())
            .map_or(Code::UNKNOWN, Code)
    }
}

struct Method {
    is_unary: bool,
    started: IntCounter,
    received: IntCounter,
    sent: IntCounter,
    handled: Vec<IntCounter>,
    seconds: Option<Histogram>,
}

/// The metrics of all gRPC methods.
pub struct Grpc {
    by_path: HashMap<String, Arc<Method>>,
}

impl Grpc {
    pub(super) fn new(r: &mut Register, extensive: bool) -> Result<Self, Error> {
        let labels = ["grpc_type", "grpc_service", "grpc_method"];
        let started = r.counters("grpc_server_started_total", "gRPC calls started.", &labels)?;
        let received = r.counters(
            "grpc_server_msg_received_total",
            "gRPC messages received.",
            &labels,
        )?;
        let sent = r.counters("grpc_server_msg_sent_total", "gRPC messages sent.", &labels)?;
        let with_code = ["grpc_type", "grpc_service", "grpc_method", "grpc_code"];
        let handled = r.counters(
            "grpc_server_handled_total",
            "gRPC calls completed, by status code.",
            &with_code,
        )?;
        let seconds = extensive.then(|| seconds(r, &labels)).transpose()?;
        let mut by_path = HashMap::new();
        for method in proto::CLIENT_METHODS.iter().chain([&HEALTH_LIST]) {
            let kind = match (method.streams_requests, method.streams_responses) {
                (false, false) => "unary",
                (false, true) => "server_stream",
                (true, false) => "client_stream",
                (true, true) => "bidi_stream",
            };
            let (service, name) = (method.service, method.name);
            let labels = [kind, service, name];
            let by_code = |code: &&str| handled.with_label_values(&[kind, service, name, *code]);
            let made = Method {
                is_unary: kind == "unary",
                started: started.with_label_values(&labels),
                received: received.with_label_values(&labels),
                sent: sent.with_label_values(&labels),
                handled: CODES.iter().map(by_code).collect(),
                seconds: seconds
                    .as_ref()
                    .map(|family| family.with_label_values(&labels)),
            };
            by_path.insert(format!("/{service}/{name}"), Arc::new(made));
        }
        Ok(Self { by_path })
    }

    /// Counts a started call; returns `None` for an unknown method.
    #[must_use]
    pub fn start(&self, path: &str) -> Option<Call> {
        let method = Arc::clone(self.by_path.get(path)?);
        method.started.inc();
        let since = method.seconds.is_some().then(Instant::now);
        Some(Call { method, since })
    }

    /// Whether this service has any methods.
    #[must_use]
    pub(crate) fn is_service(name: &str) -> bool {
        proto::CLIENT_METHODS.iter().any(|it| it.service == name)
    }
}

fn seconds(r: &mut Register, labels: &[&str]) -> Result<HistogramVec, Error> {
    // The default bounds of the crate are those of Go's client.
    let options = HistogramOpts::new(
        "grpc_server_handling_seconds",
        "Latency of gRPC calls, in seconds.",
    );
    r.add(HistogramVec::new(options, labels))
}

/// Metrics of one call in flight.
pub struct Call {
    method: Arc<Method>,
    since: Option<Instant>,
}

impl Call {
    /// Returns whether the call is unary.
    #[must_use]
    pub(crate) fn is_unary(&self) -> bool {
        self.method.is_unary
    }

    /// Counts a received message.
    pub fn received(&self) {
        self.method.received.inc();
    }

    /// Counts a sent message.
    pub fn sent(&self) {
        self.method.sent.inc();
    }

    /// Counts a completed call.
    pub(crate) fn handled(&self, code: Code) {
        if let Some(counter) = self.method.handled.get(usize::from(code.0)) {
            counter.inc();
        }
        if let (Some(seconds), Some(since)) = (&self.method.seconds, self.since) {
            seconds.observe(since.elapsed().as_secs_f64());
        }
    }
}
