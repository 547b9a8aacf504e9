//! The `rest_client_*` metrics. Components that share a process have a set each, since their series have the same labels.

use std::sync::LazyLock;
use std::time::Duration;

use http::{HeaderValue, Method, StatusCode};
use prometheus::{HistogramOpts, HistogramVec, IntCounterVec, Opts, Registry};

use crate::registry::{encode, register};

/// In the process-wide registry: all requests over the network, and a kubelet's to an API server in its process.
pub static PROCESS: LazyLock<Requests> =
    LazyLock::new(|| Requests::new(prometheus::default_registry().clone()));
/// The controllers' requests to an API server in their process.
pub static CONTROLLER_MANAGER: LazyLock<Requests> =
    LazyLock::new(|| Requests::new(Registry::new()));
/// The scheduler's requests to an API server in its process.
pub static SCHEDULER: LazyLock<Requests> = LazyLock::new(|| Requests::new(Registry::new()));
/// All requests of kube-proxy.
pub static PROXY: LazyLock<Requests> = LazyLock::new(|| Requests::new(Registry::new()));

const SECONDS: [f64; 12] = [
    0.005, 0.025, 0.1, 0.25, 0.5, 1.0, 2.0, 4.0, 8.0, 15.0, 30.0, 60.0,
];

/// The count and latency of requests to the API server.
#[derive(Debug)]
pub struct Requests {
    registry: Registry,
    count: IntCounterVec,
    seconds: HistogramVec,
}

impl Requests {
    /// The set of the component that sends this `User-Agent`.
    #[must_use]
    pub fn of(user_agent: &HeaderValue) -> Option<&'static Self> {
        match user_agent.to_str().ok()?.split_once('/')?.0 {
            "kubelet" => Some(&PROCESS),
            "kube-controller-manager" => Some(&CONTROLLER_MANAGER),
            "kube-scheduler" => Some(&SCHEDULER),
            "kube-proxy" => Some(&PROXY),
            _ => None,
        }
    }

    /// Records a request. One without a status got no response.
    pub fn record(&self, host: &str, method: &Method, status: Option<StatusCode>, took: Duration) {
        let code = status.as_ref().map_or("<error>", StatusCode::as_str);
        self.count
            .with_label_values(&[code, host, method.as_str()])
            .inc();
        let seconds = self.seconds.with_label_values(&[host, method.as_str()]);
        seconds.observe(took.as_secs_f64());
    }

    /// Renders the registry that this set is in.
    #[must_use]
    pub fn render(&self) -> String {
        encode(&self.registry.gather())
    }

    fn new(registry: Registry) -> Self {
        let help = "Requests to the API server, by status code, host and method.";
        let count = Opts::new("rest_client_requests_total", help);
        let help = "Latency of requests to the API server; of a watch, until its headers.";
        let seconds = HistogramOpts::new("rest_client_request_duration_seconds", help)
            .buckets(SECONDS.to_vec());
        Self {
            count: register(
                &registry,
                IntCounterVec::new(count, &["code", "host", "method"]),
            ),
            seconds: register(&registry, HistogramVec::new(seconds, &["host", "verb"])),
            registry,
        }
    }
}
