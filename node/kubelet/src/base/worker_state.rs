//! Pod worker state that is kept between syncs: backoffs, start failures and probe results. It is lost when the kubelet
//! restarts; anything that must survive is in the runtime or in the pod's status.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::core::v1::Container;

use crate::base::back_off::BackOffs;

/// The state that a pod worker keeps between syncs.
#[derive(Clone, Debug)]
pub(crate) struct PodWorkerState {
    /// The restart backoffs of containers.
    pub back_offs: BackOffs,
    /// Why containers could not be started, by name.
    pub failures: BTreeMap<String, Failure>,
    /// Probe results, by container ID.
    pub verdicts: BTreeMap<String, ProbeResults>,
    /// The resources of the containers that were resized in place, by container ID.
    pub resized: BTreeMap<String, String>,
}

impl PodWorkerState {
    /// Creates an empty state with this maximum backoff.
    #[must_use]
    pub(crate) fn new(max_backoff: Duration) -> Self {
        Self {
            back_offs: BackOffs::new(max_backoff),
            failures: BTreeMap::new(),
            verdicts: BTreeMap::new(),
            resized: BTreeMap::new(),
        }
    }

    /// The probe results of a container.
    #[must_use]
    pub(crate) fn verdicts(&self, id: &str) -> ProbeResults {
        self.verdicts.get(id).copied().unwrap_or_default()
    }
}

/// The reason and message of a waiting container or a failed pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Failure {
    /// Such as `ErrImagePull`.
    pub reason: String,
    /// The human-readable details.
    pub message: String,
}

impl Failure {
    /// Creates a failure from a reason and a message.
    #[must_use]
    pub(crate) fn new(reason: &str, message: impl Into<String>) -> Self {
        Self {
            reason: reason.to_owned(),
            message: message.into(),
        }
    }

    /// The failure to build a container's config.
    pub(crate) fn of_config(cause: impl std::fmt::Display) -> Self {
        Self::new("CreateContainerConfigError", cause.to_string())
    }
}

/// A container's probe results; each is `None` until a threshold is reached.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ProbeResults {
    /// The startup probe's result.
    pub startup: Option<bool>,
    /// The liveness probe's result.
    pub liveness: Option<bool>,
    /// The readiness probe's result.
    pub readiness: Option<bool>,
}

impl ProbeResults {
    /// `started` and `ready` in the status of a running container.
    pub(crate) fn started_and_ready(self, container: &Container) -> (bool, bool) {
        let started = container.startup_probe.is_none() || self.startup == Some(true);
        let ready = container.readiness_probe.is_none() || self.readiness == Some(true);
        (started, started && ready)
    }
}
