//! Pod and container lookup for kubelet API requests: resolves names to runtime container IDs.

use std::sync::Arc;

use k8s_openapi::api::core::v1::{ContainerStatus, Pod};

use super::Server;
use super::reply::Reply;
use super::route::Target;

/// All container statuses of a pod: init, regular and ephemeral.
pub(super) fn statuses(pod: &Pod) -> impl Iterator<Item = &ContainerStatus> {
    let status = pod.status.iter();
    status.flat_map(|status| {
        let all = [
            &status.container_statuses,
            &status.init_container_statuses,
            &status.ephemeral_container_statuses,
        ];
        all.into_iter().flatten().flatten()
    })
}

/// Whether a container has a TTY; `None` if the pod has no such container.
pub(super) fn has_terminal(pod: &Pod, name: &str) -> Option<bool> {
    let spec = pod.spec.as_ref()?;
    let own = spec.containers.iter();
    let mut own = own.chain(spec.init_containers.iter().flatten());
    if let Some(container) = own.find(|it| it.name == name) {
        return Some(container.tty == Some(true));
    }
    let mut added = spec.ephemeral_containers.iter().flatten();
    let container = added.find(|it| it.name == name)?;
    Some(container.tty == Some(true))
}

/// Strips the runtime prefix, such as `containerd://`, from a container ID.
pub(super) fn bare(id: &str) -> &str {
    id.split_once("://").map_or(id, |(_, id)| id)
}

/// The ID of a running container.
pub(super) fn running<'a>(pod: &'a Pod, name: &str) -> Option<&'a str> {
    let status = statuses(pod).find(|status| status.name == name)?;
    status.state.as_ref()?.running.as_ref()?;
    status.container_id.as_deref().map(bare)
}

impl Server {
    /// Looks up a request's pod.
    pub(super) fn pod(&self, target: &Target) -> Result<Arc<Pod>, Reply> {
        let pod = self.pods.get(&target.namespace, &target.pod);
        let pod = pod.ok_or_else(|| Reply::missing("pod does not exist"))?;
        match target.uid.is_empty() || pod.metadata.uid.as_ref() == Some(&target.uid) {
            true => Ok(pod),
            false => Err(Reply::missing("pod not found")),
        }
    }
}
