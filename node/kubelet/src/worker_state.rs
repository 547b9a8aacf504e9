//! Pod worker state that is kept between syncs: backoffs, start failures and probe results. It is lost when the kubelet
//! restarts; anything that must survive is in the runtime or in the pod's status.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::core::v1::Container;

use crate::back_off::BackOffs;

/// The state that a pod worker keeps between syncs.
#[derive(Clone, Debug)]
pub struct PodWorkerState {
    /// The restart backoffs of containers.
    pub back_offs: BackOffs,
    /// Why containers could not be started, by name.
    pub failures: BTreeMap<String, Failure>,
    /// What probes have found, by the id of the container.
    pub verdicts: BTreeMap<String, Verdicts>,
    /// The resources of containers that got others while they ran, by the id of the container.
    pub resized: BTreeMap<String, String>,
}

impl PodWorkerState {
    /// Creates an empty state with this maximum backoff.
    #[must_use]
    pub fn new(longest: Duration) -> Self {
        Self {
            back_offs: BackOffs::new(longest),
            failures: BTreeMap::new(),
            verdicts: BTreeMap::new(),
            resized: BTreeMap::new(),
        }
    }

    /// The probe results of a container.
    #[must_use]
    pub fn verdicts(&self, id: &str) -> Verdicts {
        self.verdicts.get(id).copied().unwrap_or_default()
    }
}

/// Why a container waits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// A word, as in `ErrImagePull`.
    pub reason: String,
    /// The human-readable details.
    pub message: String,
}

impl Failure {
    /// Creates a failure from a reason and a message.
    #[must_use]
    pub fn new(reason: &str, message: impl Into<String>) -> Self {
        Self {
            reason: reason.to_owned(),
            message: message.into(),
        }
    }
}

/// What the probes of a container have found; nothing until the thresholds are reached.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Verdicts {
    /// Whether it has come up.
    pub startup: Option<bool>,
    /// Whether it is alive.
    pub liveness: Option<bool>,
    /// Whether it can serve.
    pub readiness: Option<bool>,
}

impl Verdicts {
    /// `started` and `ready` in the status of a running container.
    pub(crate) fn started_and_ready(self, container: &Container) -> (bool, bool) {
        let started = container.startup_probe.is_none() || self.startup == Some(true);
        let ready = container.readiness_probe.is_none() || self.readiness == Some(true);
        (started, started && ready)
    }
}
