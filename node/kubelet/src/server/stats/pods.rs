//! Pod and container stats from the runtime, over CRI.

use std::path::Path;

use jiff::Timestamp;
use proto::cri::{
    ContainerStats, CpuUsage, FilesystemUsage, ImageFsInfoRequest, ListPodSandboxRequest,
    ListPodSandboxStatsRequest, MemoryUsage, NetworkUsage, PodSandboxFilter, PodSandboxState,
    PodSandboxStateValue, PodSandboxStats, PodSandboxStatsRequest, SwapUsage, UInt64Value,
};
use tonic::{Code, Status};

use super::super::Server;
use super::super::container::{bare, statuses};
use super::super::reply::go_error_text;
use super::node::Disk;

/// The stats of a pod.
#[derive(Clone, Debug, Default)]
pub(super) struct Pod {
    pub(super) namespace: String,
    pub(super) name: String,
    pub(super) uid: String,
    pub(super) started: Option<Timestamp>,
    pub(super) sandbox: String,
    pub(super) cgroup: Option<String>,
    pub(super) cpu: Option<CpuUsage>,
    pub(super) memory: Option<MemoryUsage>,
    pub(super) network: Option<NetworkUsage>,
    pub(super) processes: Option<u64>,
    pub(super) containers: Vec<Container>,
}

/// The stats of a container.
#[derive(Clone, Debug, Default)]
pub(super) struct Container {
    pub(super) id: String,
    pub(super) name: String,
    pub(super) image: String,
    pub(super) started: Option<Timestamp>,
    pub(super) cpu: Option<CpuUsage>,
    pub(super) memory: Option<MemoryUsage>,
    pub(super) swap: Option<SwapUsage>,
    pub(super) files: Option<FilesystemUsage>,
}

/// A failed CRI call, displayed as by grpc-go.
#[derive(Debug, thiserror::Error)]
#[error("{}", go_error_text(.0))]
pub(super) struct Error(#[source] tonic::Status);

/// Unwraps an optional CRI number.
pub(super) fn number(value: &Option<UInt64Value>) -> Option<u64> {
    value.as_ref().map(|value| value.value)
}

/// Fetches the CRI stats of all running pods.
async fn fetch_stats(server: &Server) -> Result<Vec<PodSandboxStats>, Status> {
    let mut runtime = server.runtime.clone();
    let all = ListPodSandboxStatsRequest::default();
    match runtime.list_pod_sandbox_stats(all).await {
        // containerd 1.6 fails the whole list if the cgroup of one stopped pod is missing.
        Err(status) if status.code() == Code::Unknown => {}
        result => return result.map(|response| response.into_inner().stats),
    }
    let filter = PodSandboxFilter {
        state: Some(PodSandboxStateValue {
            state: PodSandboxState::SandboxReady.into(),
        }),
        ..PodSandboxFilter::default()
    };
    let ready = ListPodSandboxRequest {
        filter: Some(filter),
    };
    let ready = runtime.list_pod_sandbox(ready).await?.into_inner().items;
    let mut stats = Vec::new();
    for sandbox in ready {
        let one = PodSandboxStatsRequest {
            pod_sandbox_id: sandbox.id,
        };
        // The sandbox may just have stopped.
        let response = runtime.pod_sandbox_stats(one).await;
        stats.extend(
            response
                .ok()
                .and_then(|response| response.into_inner().stats),
        );
    }
    Ok(stats)
}

/// Returns the stats of all running pods.
pub(super) async fn list(server: &Server) -> Result<Vec<Pod>, Error> {
    let stats = fetch_stats(server).await.map_err(Error)?;
    let mut pods = Vec::new();
    for stats in stats {
        let attributes = stats.attributes.unwrap_or_default();
        let metadata = attributes.metadata.unwrap_or_default();
        let linux = stats.linux.unwrap_or_default();
        let known = server.pods.get(&metadata.namespace, &metadata.name);
        let status = known.as_ref().and_then(|pod| pod.status.as_ref());
        let container = |stats: ContainerStats| {
            let attributes = stats.attributes.unwrap_or_default();
            let status = known.iter().flat_map(|pod| statuses(pod));
            let status = status
                .filter(|it| it.container_id.as_deref().map(bare) == Some(&*attributes.id))
                .last();
            let running = status.and_then(|status| status.state.as_ref()?.running.as_ref());
            Container {
                id: attributes.id,
                name: attributes.metadata.unwrap_or_default().name,
                image: status
                    .map(|status| status.image.clone())
                    .unwrap_or_default(),
                started: running.and_then(|running| Some(running.started_at.as_ref()?.0)),
                cpu: stats.cpu,
                memory: stats.memory,
                swap: stats.swap,
                files: stats.writable_layer,
            }
        };
        let processes = linux.process.unwrap_or_default();
        let same = known
            .as_ref()
            .filter(|it| it.metadata.uid.as_ref() == Some(&metadata.uid));
        let cgroup = server.cgroups.as_ref().zip(same);
        pods.push(Pod {
            cgroup: cgroup.map(|(config, pod)| crate::host::cgroup::parent(config, pod)),
            started: status.and_then(|status| Some(status.start_time.as_ref()?.0)),
            namespace: metadata.namespace,
            name: metadata.name,
            uid: metadata.uid,
            sandbox: attributes.id,
            cpu: linux.cpu,
            memory: linux.memory,
            network: linux.network,
            processes: number(&processes.process_count),
            containers: linux.containers.into_iter().map(container).collect(),
        });
    }
    Ok(pods)
}

/// The image file system and its usage; `None` if the runtime does not report it.
pub(super) async fn images(server: &Server) -> Option<(Disk, u64)> {
    let mut client = server.images.clone();
    let response = client.image_fs_info(ImageFsInfoRequest::default());
    let found = response.await.ok()?.into_inner().image_filesystems;
    let found = found.into_iter().next()?;
    let path = found.fs_id?.mountpoint;
    let disk = Disk::of(Path::new(&path)).ok()?;
    Some((disk, number(&found.used_bytes).unwrap_or(0)))
}
