//! Container log rotation: renames a log file that exceeds the size limit, and has the runtime reopen it.
//!
//! Source of names and numbers: Kubernetes, `pkg/kubelet/logs`; older files are not compressed here.

#[cfg(test)]
mod tests;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{ContainerStatus, Pod};
use proto::cri::ReopenContainerLogRequest;

use crate::base::config::LogLinks;
use crate::base::pod::PodExt;
use crate::base::pods::Pods as _;
use crate::rules::sandbox;
use crate::state::shared::Shared;

/// Rotates container logs for as long as it is polled.
pub(crate) async fn run(shared: &Shared) {
    let policy = &shared.config.tuning.log_rotation;
    let max_size = u64::try_from(policy.max_size).unwrap_or(u64::MAX).max(1);
    loop {
        tokio::time::sleep(policy.interval).await;
        // In this task, because a link dangles while its log is rotated.
        if let Some(Err(error)) = shared.config.log_links.as_ref().map(LogLinks::prune) {
            shared
                .failures
                .warn("remove stale log links", &shared.config.node_name, error);
        }
        for pod in shared.table.all() {
            let directory = sandbox::log_directory(&shared.config.pod_logs_dir, &pod);
            for (id, file) in running(&pod, &directory) {
                if fs::metadata(&file).is_ok_and(|file| file.len() >= max_size)
                    && let Err(error) = rotate(shared, id, &file).await
                {
                    tracing::warn!(file = %file.display(), %error, "failed to rotate container log");
                }
            }
        }
    }
}

/// The IDs and log files of the running containers.
fn running(pod: &Pod, directory: &Path) -> Vec<(String, PathBuf)> {
    let status = pod.status();
    let lists = [
        &status.init_container_statuses,
        &status.container_statuses,
        &status.ephemeral_container_statuses,
    ];
    let all = lists.into_iter().flatten().flatten();
    let is_running = |status: &&ContainerStatus| {
        let state = status.state.as_ref();
        state.is_some_and(|state| state.running.is_some())
    };
    all.filter(is_running)
        .filter_map(|status| {
            let (_, id) = status.container_id.as_deref()?.split_once("://")?;
            let file = format!("{}.log", status.restart_count);
            Some((id.to_owned(), directory.join(&status.name).join(file)))
        })
        .collect()
}

async fn rotate(shared: &Shared, id: String, file: &Path) -> io::Result<()> {
    let (current, max_files) = (file.to_owned(), shared.config.tuning.log_rotation.max_files);
    let old =
        faults::blocking(move || rename_with_timestamp(&current, max_files, Timestamp::now()))
            .await??;
    let request = ReopenContainerLogRequest { container_id: id };
    let opened = shared.cri.runtime().reopen_container_log(request).await;
    if let Err(error) = opened {
        // The runtime still writes to the old file, so undo the rename.
        fs::rename(old, file)?;
        return Err(io::Error::other(error.message().to_owned()));
    }
    Ok(())
}

/// Renames a log with a timestamp suffix, and removes the oldest rotated files.
fn rename_with_timestamp(file: &Path, max_files: usize, now: Timestamp) -> io::Result<PathBuf> {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    let directory = file.parent().unwrap_or(file);
    let mut old: Vec<PathBuf> = fs::read_dir(directory)?
        .flatten()
        .filter(|entry| {
            let other = entry.file_name();
            let other = other.to_string_lossy();
            other.starts_with(name.as_ref()) && other != name
        })
        .map(|entry| entry.path())
        .collect();
    // The timestamp suffixes sort chronologically.
    old.sort();
    let excess = (old.len() + 2).saturating_sub(max_files);
    for file in old.iter().take(excess) {
        fs::remove_file(file)?;
    }
    let time = now.strftime("%Y%m%d-%H%M%S");
    let rotated = directory.join(format!("{name}.{time}"));
    fs::rename(file, &rotated)?;
    Ok(rotated)
}
