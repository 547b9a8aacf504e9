//! A pod's devices: those of device plugins, allocated as the last step of admission, and those of ResourceClaims.

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;
use reconcile::events::EventType;

use super::{RetryAt, Worker};
use crate::base::pod::{Member, PodExt, is_static};
use crate::base::retry::Backoff;
use crate::base::worker_state::Failure;
use crate::rules::status;
use crate::state::devices::Edits;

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
        let allocated = devices.allocate(pod, &self.wake).await;
        allocated.map_err(Failure::of_config)?;
        let prepared = devices.prepare(pod.uid(), &member.container.name);
        prepared.await.map_err(Failure::of_config)
    }

    /// Has the DRA drivers prepare the pod's claims.
    pub(super) async fn prepare_claims(&mut self, pod: &Pod) -> Result<(), RetryAt> {
        let prepared = Box::pin(self.shared.claims.prepare(&self.shared.client, pod)).await;
        if let Err(error) = prepared {
            let message = format!("Failed to prepare dynamic resources: {error}");
            self.warn(pod, "FailedPrepareDynamicResources", &message);
            return Err(RetryAt(self.claim_backoff.next_attempt()));
        }
        self.claim_backoff = Backoff::default();
        Ok(())
    }

    /// Releases the claims of a stopped pod.
    pub(super) async fn unprepare_claims(&mut self, pod: &Pod) -> Result<(), RetryAt> {
        let unprepared = self.shared.claims.unprepare(pod.uid()).await;
        unprepared.map_err(|error| {
            let message = format!("Failed to unprepare dynamic resources: {error}");
            self.warn(pod, "FailedUnprepareDynamicResources", &message);
            self.shared
                .failures
                .warn("unprepare resource claims", pod.full_name(), error);
            RetryAt(self.claim_backoff.next_attempt())
        })
    }
}
