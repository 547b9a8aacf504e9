//! The units of work that a panic is limited to, and their counter.

use std::fmt::Display;
use std::sync::LazyLock;

use prometheus::{IntCounterVec, Opts};
use tracing::{Span, error_span};

/// What is lost by a panic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Unit {
    /// A request to the API server, the kubelet or the container runtime.
    Request,
    /// A client's connection or stream.
    Connection,
    /// One key of a work queue.
    Reconcile,
    /// One event of an informer.
    Informer,
    /// One run of a controller, which is then restarted.
    Controller,
    /// One attempt to schedule a pod.
    Scheduling,
    /// One sync of a pod by the kubelet.
    PodSync,
}

impl Unit {
    /// Its name in the metric and in failpoints.
    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::Request => "request",
            Self::Connection => "connection",
            Self::Reconcile => "reconcile",
            Self::Informer => "informer",
            Self::Controller => "controller",
            Self::Scheduling => "scheduling",
            Self::PodSync => "pod_sync",
        }
    }

    /// What follows "failed to" in the log.
    pub(crate) fn action(self) -> &'static str {
        match self {
            Self::Request => "handle a request",
            Self::Connection => "serve a connection",
            Self::Reconcile => "reconcile",
            Self::Informer => "handle a watch event",
            Self::Controller => "run a controller",
            Self::Scheduling => "schedule the pod",
            Self::PodSync => "sync the pod",
        }
    }

    /// The span that names the object in the unit's log lines, at every level. `telemetry::log` prints it.
    pub(crate) fn span(self, object: &dyn Display) -> Span {
        match self {
            Self::Request => error_span!(target: "subject", "request", "{object}"),
            Self::Reconcile => error_span!(target: "subject", "item", "{object}"),
            Self::Scheduling | Self::PodSync => error_span!(target: "subject", "pod", "{object}"),
            Self::Connection | Self::Informer | Self::Controller => Span::none(),
        }
    }

    pub(crate) fn count_panic(self) {
        static PANICS: LazyLock<IntCounterVec> = LazyLock::new(|| {
            let help = "Panics that were caught, by the unit of work that was lost.";
            let counter = IntCounterVec::new(Opts::new("pintle_panics_total", help), &["unit"])
                .expect("the names are valid constants");
            prometheus::register(Box::new(counter.clone())).expect("it is defined once");
            counter
        });
        PANICS.with_label_values(&[self.label()]).inc();
    }
}
