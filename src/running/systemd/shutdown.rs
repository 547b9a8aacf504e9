//! Graceful node shutdown: pods outlive Pintle, but end before the machine does.
//!
//! A running node stops its pods through the kubelet, while the API server and DNS still serve them. For the pods of a
//! node that is not running, a second unit calls [`stop_pods`]. Without it, systemd would wait 90 s for containers that
//! ignore SIGTERM.

use std::future::Future;
use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use futures::future::join_all;
use kubelet::cri::Cri;
use proto::cri::{ContainerState, ListContainersRequest, ListPodSandboxRequest};
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

use super::notify;
use crate::running::local_node::container_runtime::ContainerRuntime;
use crate::running::local_node::identity::NodeId;
use crate::running::local_node::node_config::NodeConfig;
use crate::running::local_node::{claim, node};
use crate::state::data_dir::lock::Lock;

/// What the runtime gets beyond the pods' grace period, to kill containers and remove sandboxes.
const SLACK: Duration = Duration::from_secs(15);
/// The longest grace period of pods without a kubelet, in seconds.
const GRACE: i64 = 30;
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Returns a future that completes after SIGTERM: at once, or when the pods have stopped if the machine shuts down.
pub(crate) fn terminated(node_config: Option<&NodeConfig>) -> io::Result<impl Future<Output = ()>> {
    let mut terminate = signal(SignalKind::terminate())?;
    Ok(async move {
        terminate.recv().await;
        let Some(node_config) = node_config.filter(|it| !it.shutdown_grace_period.is_zero()) else {
            return;
        };
        let is_last = crate::host::container::init::is_child();
        if !(is_last || (notify::is_supervised() && is_shutting_down().await)) {
            return;
        }
        let limit = node_config.shutdown_grace_period;
        notify::stopping(limit + SLACK * 2);
        crate::running::greeting::say("The machine is shutting down: stopping all pods.");
        node_config.shutdown.send_replace(Some(limit));
        let stopped = tokio::time::timeout(limit + SLACK, node_config.shutdown.closed());
        if stopped.await.is_err() {
            tracing::warn!(?limit, "failed to stop all pods in time");
        }
    })
}

/// Stops this machine's node if it runs, and then its pods, without their preStop hooks. The next start restarts them.
pub(crate) fn stop_pods(out: &mut dyn Write) -> anyhow::Result<()> {
    for (id, record) in claim::holders() {
        // The pods of a deleted directory can only be killed.
        if record.is_moved() {
            crate::operations::admin::block_on(crate::running::local_node::teardown::orphan(id))?;
            continue;
        }
        let _lock = Lock::take_over(&record.data_dir)?;
        let stopped = crate::operations::admin::block_on(stop_node(&record.data_dir, id))?;
        crate::operations::admin::block_on(crate::running::local_node::daemons::end(id))?;
        if stopped > 0 {
            writeln!(out, "Stopped {stopped} containers.")?;
        }
    }
    Ok(())
}

async fn is_shutting_down() -> bool {
    let mut command = tokio::process::Command::new("systemctl");
    command.arg("is-system-running").kill_on_drop(true);
    match tokio::time::timeout(SLACK, command.output()).await {
        Ok(Ok(output)) => output.stdout.trim_ascii() == b"stopping",
        _ => false,
    }
}

async fn stop_node(data_dir: &Path, id: NodeId) -> anyhow::Result<usize> {
    match ContainerRuntime::find(data_dir)? {
        None => Ok(0),
        Some(ContainerRuntime::Other(endpoint)) => stop_all(&Cri::new(&endpoint)?, data_dir).await,
        Some(ContainerRuntime::Embedded) => {
            let serving = runtime::serve(node::runtime(data_dir, id), CancellationToken::new());
            let stopping = async {
                while tokio::net::UnixStream::connect(id.socket()).await.is_err() {
                    tokio::time::sleep(POLL_INTERVAL).await;
                }
                let cri = Cri::new(&format!("unix://{}", id.socket().display()))?;
                stop_all(&cri, data_dir).await
            };
            let stopped = tokio::select! {
                Err(error) = serving => Err(error.into()),
                stopped = stopping => stopped,
            };
            // Whatever a failure has left must not delay the machine.
            runtime::end_shims(&id.state_dir()).await;
            stopped
        }
    }
}

/// Stops the pods that have a directory in `data_dir`: an external runtime may have others.
async fn stop_all(cri: &Cri, data_dir: &Path) -> anyhow::Result<usize> {
    let pods = data_dir.join("kubelet/pods");
    let is_own = |uid: Option<&String>| uid.is_some_and(|uid| pods.join(uid).exists());
    let listed = cri
        .runtime()
        .list_containers(ListContainersRequest::default())
        .await;
    let mut running = listed
        .context("failed to list containers")?
        .into_inner()
        .containers;
    running.retain(|it| {
        it.state() == ContainerState::ContainerRunning
            && is_own(it.labels.get(kubelet::sandbox::UID))
    });
    let stops = running.iter().map(|container| {
        let own = container.annotations.get(kubelet::container::GRACE);
        let own = own
            .and_then(|seconds| seconds.parse().ok())
            .unwrap_or(GRACE);
        cri.stop_container(&container.id, GRACE.min(own))
    });
    let mut results = join_all(stops).await;
    let listed = cri
        .runtime()
        .list_pod_sandbox(ListPodSandboxRequest::default())
        .await;
    let mut sandboxes = listed.context("failed to list pods")?.into_inner().items;
    sandboxes.retain(|it| is_own(it.labels.get(kubelet::sandbox::UID)));
    results.extend(join_all(sandboxes.iter().map(|it| cri.stop_sandbox(&it.id))).await);
    let stopped: Result<(), _> = results.into_iter().collect();
    stopped.context("failed to stop a pod")?;
    Ok(running.len())
}
