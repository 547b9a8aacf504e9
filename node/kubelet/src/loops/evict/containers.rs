//! The runtime's containers as eviction sees them, and the removal of dead ones under disk pressure.

use std::io;
use std::time::Duration;

use futures::FutureExt as _;
use k8s_openapi::api::core::v1::Pod;
use proto::cri::{self, Container, ContainerState};
use tonic::Status;

use crate::base::pod::PodExt;
use crate::base::pods::Pods as _;
use crate::host::pod_dir;
use crate::rules::sandbox::{self, UID};
use crate::state::shared::Shared;

const LIST_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) async fn list(shared: &Shared) -> Result<Vec<Container>, Status> {
    let mut request = tonic::Request::new(cri::ListContainersRequest::default());
    request.set_timeout(LIST_TIMEOUT);
    let response = shared.cri.runtime().list_containers(request).await?;
    Ok(response.into_inner().containers)
}

pub(super) fn of_pod<'a>(all: &'a [Container], uid: &str) -> std::vec::IntoIter<&'a Container> {
    let is_own = |it: &&Container| it.labels.get(UID).is_some_and(|own| own == uid);
    Vec::from_iter(all.iter().filter(is_own)).into_iter()
}

pub(super) fn name(container: &Container) -> &str {
    container.metadata.as_ref().map_or("", |it| &it.name)
}

pub(super) fn is_running(container: &Container) -> bool {
    container.state() == ContainerState::ContainerRunning
}

/// Removes the containers and logs of finished pods, and the earlier runs of other pods' containers.
pub(super) async fn remove_dead(shared: &Shared) -> Result<(), Status> {
    let all = list(shared).await?;
    for pod in shared.table.all() {
        // Until the API server has the status, the containers are the only record of how they ended.
        let flushed = tokio::task::unconstrained(shared.table.flushed(pod.uid()));
        if flushed.now_or_never().is_none() {
            continue;
        }
        let own = of_pod(&all, pod.uid());
        if let Err(error) = remove_of_pod(shared, &pod, own.as_slice()).await {
            shared
                .failures
                .warn("remove dead containers", pod.full_name(), error);
        }
    }
    Ok(())
}

async fn remove_of_pod(shared: &Shared, pod: &Pod, own: &[&Container]) -> io::Result<()> {
    let is_finished = pod.is_terminal() && !own.iter().any(|it| is_running(it));
    for container in own {
        if is_finished || is_superseded(container, own) {
            let removed = shared.cri.remove_container(&container.id).await;
            removed.map_err(io::Error::other)?;
        }
    }
    if is_finished {
        let logs = sandbox::log_directory(&shared.config.pod_logs_dir, pod);
        let messages = pod_dir::path(&shared.config.root_dir, pod.uid()).join("containers");
        let remove = move || sys::fs::remove_tree(&logs).and(sys::fs::remove_tree(&messages));
        faults::blocking(remove).await??;
    }
    Ok(())
}

/// The latest run of a container decides its restart, so it stays.
fn is_superseded(container: &Container, all: &[&Container]) -> bool {
    let attempt = |it: &Container| it.metadata.as_ref().map(|it| it.attempt);
    let has_exited = |it: &Container| it.state() == ContainerState::ContainerExited;
    let follows = |it: &&Container| {
        name(it) == name(container)
            && attempt(it) > attempt(container)
            && (is_running(it) || has_exited(it))
    };
    has_exited(container) && all.iter().any(follows)
}
