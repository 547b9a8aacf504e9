//! CRI container events (`GetContainerEvents`): pod and container state changes, for kubelets that do not want to poll.

use proto::cri::{ContainerEventResponse, ContainerEventType};

use super::{Runtime, now};

impl Runtime {
    /// Broadcasts an event with the pod's current status. For a sandbox event, both IDs are the sandbox's.
    pub(super) fn emit_event(&self, id: &str, pod: &str, kind: ContainerEventType) {
        if self.events.receiver_count() == 0 {
            return;
        }
        let containers = self.containers_of(pod);
        let event = ContainerEventResponse {
            container_id: id.to_owned(),
            container_event_type: kind.into(),
            created_at: now(),
            pod_sandbox_status: self.pod_status(pod).ok(),
            containers_statuses: containers
                .iter()
                .map(|one| self.container_status(one))
                .collect(),
        };
        // The last subscriber may just have disconnected.
        let _ = self.events.send(event);
    }
}
