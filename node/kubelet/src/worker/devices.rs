//! A pod's devices: their allocation as the last step of admission, and their preparation for each container.

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;
use reconcile::events::EventType;

use super::Worker;
use crate::devices::{Edits, Error};
use crate::pod::{Member, PodExt, is_static};
use crate::status;
use crate::worker_state::Failure;

impl Worker {
    /// Allocates the devices of a new pod, or rejects it. Returns whether it may run.
    pub(super) async fn admit_devices(&mut self, pod: &Pod) -> bool {
        let known = self.shared.table.newest(pod.uid());
        let is_admitted = known.is_some_and(|(pod, _)| pod.status().start_time.is_some());
        // Nothing would replace a static pod, so it waits for its devices.
        if is_admitted || is_static(pod) {
            return true;
        }
        let Err(cause) = self.shared.devices.allocate(pod, &self.wake).await else {
            return true;
        };
        self.shared.devices.release(|uid| uid == pod.uid());
        let reason = "UnexpectedAdmissionError";
        let message = format!("Allocate failed due to {cause}, which is unexpected");
        let failure = Failure::new(reason, format!("Pod was rejected: {message}"));
        let events = &self.shared.events;
        events.pod(pod, None, EventType::Warning, reason, message);
        let status = status::rejected(pod, &failure, Timestamp::now());
        self.shared.update_status(pod.uid(), status);
        self.ended = Some(failure);
        false
    }

    /// The config edits for a container's devices. After a reboot they are allocated again.
    pub(super) async fn prepare_devices(
        &self,
        pod: &Pod,
        member: &Member<'_>,
    ) -> Result<Edits, Failure> {
        let devices = &self.shared.devices;
        let fail = |error: Error| Failure::new("CreateContainerConfigError", error.to_string());
        devices.allocate(pod, &self.wake).await.map_err(fail)?;
        let prepared = devices.prepare(pod.uid(), &member.container.name);
        prepared.await.map_err(fail)
    }

    /// Whether the pod needs dynamic resource allocation, which is not implemented; an Event says so.
    pub(super) fn lacks_resource_claims(&self, pod: &Pod) -> bool {
        let Some(claim) = pod.spec().resource_claims.iter().flatten().next() else {
            return false;
        };
        let message = format!(
            "Failed to prepare dynamic resources: resource claim {:?} needs dynamic resource allocation, which this kubelet does not support: request the device from a device plugin",
            claim.name
        );
        let (events, reason) = (&self.shared.events, "FailedPrepareDynamicResources");
        events.pod(pod, None, EventType::Warning, reason, message);
        true
    }
}
