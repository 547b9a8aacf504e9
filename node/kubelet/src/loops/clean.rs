//! Orphaned pod cleanup: removes the containers, volumes, cgroups and logs of pods that were deleted while the kubelet was
//! down. Also removes all pods when the node is torn down for good.

use std::collections::HashMap;
use std::fs;
use std::path::Path;

use proto::cri;
use tonic::Status;

use crate::base::retry::Backoff;
use crate::host::cri::Cri;
use crate::host::{cgroup, pod_dir};
use crate::rules::container;
use crate::rules::sandbox::UID;
use crate::state::shared::Shared;
use crate::steps::csi;

/// The default termination grace period, in seconds.
const GRACE: i64 = 30;

/// Removes the remains of orphaned pods. A new pod is safe: it is known before anything is created for it.
pub(crate) async fn clean(shared: &Shared, is_known: impl Fn(&str) -> bool) {
    let (config, mut backoff) = (&shared.config, Backoff::default());
    // Their volumes stay for as long as they may be running.
    while let Err(error) = containers(&shared.cri, &is_known).await {
        shared.failures.warn(
            "remove the containers of orphaned pods",
            &config.node_name,
            error,
        );
        tokio::time::sleep(backoff.next_delay()).await;
    }
    let pods = config.root_dir.join("pods");
    for uid in names(&pods) {
        if is_known(&uid) {
            continue;
        }
        let directory = pods.join(&uid);
        if csi::has_volumes(&directory) || pod_dir::holds_volumes(&directory) {
            shared.csi.add_orphan(uid);
            continue;
        }
        if let Err(error) = shared
            .cleanups
            .run(move || pod_dir::remove(&directory))
            .await
        {
            tracing::warn!(uid, %error, "failed to remove volumes of orphaned pod");
            continue;
        }
        cgroup::remove(config, &uid);
    }
    for name in names(&config.pod_logs_dir) {
        // `namespace_name_uid`
        let uid = name.rsplit('_').next().unwrap_or_default();
        let is_pod = name.matches('_').count() == 2;
        if is_pod && !is_known(uid) {
            let directory = config.pod_logs_dir.join(&name);
            if let Err(error) = shared
                .cleanups
                .run(move || sys::fs::remove_tree(&directory))
                .await
            {
                tracing::warn!(uid, %error, "failed to remove the logs of a deleted pod");
            }
        }
    }
}

async fn containers(cri: &Cri, is_known: &impl Fn(&str) -> bool) -> Result<(), Status> {
    let mut runtime = cri.runtime();
    let is_orphan =
        |labels: &HashMap<String, String>| labels.get(UID).is_some_and(|uid| !is_known(uid));
    let all = runtime.list_containers(cri::ListContainersRequest::default());
    let mut stops = Vec::new();
    for one in all.await?.into_inner().containers {
        if one.state() == cri::ContainerState::ContainerRunning && is_orphan(&one.labels) {
            let grace = one.annotations.get(container::GRACE);
            let grace = grace.and_then(|grace| grace.parse().ok()).unwrap_or(GRACE);
            stops.push(async move { cri.stop_container(&one.id, grace).await });
        }
    }
    futures::future::try_join_all(stops).await?;
    let all = runtime.list_pod_sandbox(cri::ListPodSandboxRequest::default());
    for one in all.await?.into_inner().items {
        if is_orphan(&one.labels) {
            cri.stop_sandbox(&one.id).await?;
            cri.remove_sandbox(&one.id).await?;
        }
    }
    Ok(())
}

/// Stops and removes the sandboxes of the kubelet with these directories, without a grace period. The runtime may be
/// shared with another.
///
/// # Errors
///
/// The runtime's; it can be retried.
pub async fn clear_own(cri: &Cri, root_dir: &Path, pod_logs_dir: &Path) -> Result<(), Status> {
    let directories = [names(&root_dir.join("pods")), names(pod_logs_dir)].concat();
    // `uid` and `namespace_name_uid`
    let uids = directories
        .iter()
        .filter_map(|name| name.rsplit('_').next());
    let uids: Vec<&str> = uids.collect();
    let mut runtime = cri.runtime();
    let all = runtime.list_pod_sandbox(cri::ListPodSandboxRequest::default());
    for one in all.await?.into_inner().items {
        if one
            .labels
            .get(UID)
            .is_some_and(|uid| uids.contains(&uid.as_str()))
        {
            cri.stop_sandbox(&one.id).await?;
            cri.remove_sandbox(&one.id).await?;
        }
    }
    Ok(())
}

fn names(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries
        .filter_map(|entry| entry.file_name().into_string().ok())
        .collect()
}
