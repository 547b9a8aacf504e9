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
use kubelet::Shutdown;
use kubelet::cri::Cri;
use kubelet::offline_stop::Policy;
use proto::cri::ListPodSandboxRequest;
use tokio::signal::unix::{SignalKind, signal};

use super::notify;
use crate::running::local_node::container_runtime::ContainerRuntime;
use crate::running::local_node::identity::NodeId;
use crate::running::local_node::node_config::NodeConfig;
use crate::running::local_node::stop_order::StopOrder;
use crate::running::local_node::{claim, graceful_stop};

/// What the runtime gets beyond the pods' grace period, to kill containers and remove sandboxes.
const SLACK: Duration = Duration::from_secs(15);
/// For pods without a kubelet at shutdown. Their hooks would defeat `--shutdown-grace-period=0`.
const POLICY: Policy = Policy {
    runs_hooks: false,
    max_grace: 30,
};

/// Returns a future that completes after SIGTERM. If the machine shuts down or a command has [ordered](StopOrder) it, the
/// node is taken down first, unless a second SIGTERM cuts that short.
pub(crate) fn terminated(node_config: Option<&NodeConfig>) -> io::Result<impl Future<Output = ()>> {
    let mut terminate = signal(SignalKind::terminate())?;
    Ok(async move {
        terminate.recv().await;
        let Some(node_config) = node_config else {
            return;
        };
        let order = match StopOrder::read(node_config.id) {
            Some(order) => order,
            None if ends_with_machine(node_config).await => {
                crate::running::greeting::say("The machine is shutting down: stopping all pods.");
                Shutdown::Stop(node_config.shutdown_grace_period)
            }
            None => return,
        };
        let limit = order.duration() + SLACK;
        notify::stopping(limit + SLACK);
        node_config.shutdown.send_replace(Some(order));
        tokio::select! {
            () = node_config.shutdown.closed() => {}
            _ = terminate.recv() => {}
            () = tokio::time::sleep(limit) => tracing::warn!(?limit, "failed to stop all pods in time"),
        }
    })
}

async fn ends_with_machine(node_config: &NodeConfig) -> bool {
    let is_last = crate::host::container::init::is_child();
    !node_config.shutdown_grace_period.is_zero()
        && (is_last || (notify::is_supervised() && is_shutting_down().await))
}

/// Stops this machine's node with its pods. If the node is not running, they get no preStop hooks. The next start restarts
/// them.
pub(crate) fn stop_pods(out: &mut dyn Write) -> anyhow::Result<()> {
    for (id, record) in claim::holders() {
        // The pods of a deleted directory can only be killed.
        if record.is_moved() {
            crate::operations::admin::block_on(crate::running::local_node::teardown::orphan(id))?;
            continue;
        }
        let order = Shutdown::Stop(Duration::from_secs(POLICY.max_grace.into()));
        let _lock = StopOrder::give(id, order).take_over(&record.data_dir)?;
        let stopped = crate::operations::admin::block_on(stop_node(&record.data_dir, id))?;
        crate::operations::admin::block_on(crate::running::local_node::daemons::end(id))?;
        if stopped > 0 {
            writeln!(out, "Stopped {stopped} containers.")?;
        }
    }
    Ok(())
}

/// Whether the machine shuts down, or the pods' unit is to stop too. That unit stops second, when no kubelet could take the
/// pods out of their Services any more.
async fn is_shutting_down() -> bool {
    let ask = async |arguments: &[&str]| {
        let mut command = tokio::process::Command::new("systemctl");
        command.args(arguments).kill_on_drop(true);
        let output = tokio::time::timeout(SLACK, command.output()).await;
        output.ok()?.ok().map(|it| it.stdout)
    };
    let has_word = |output: Option<Vec<u8>>, word: &[u8]| {
        output.is_some_and(|it| it.split(u8::is_ascii_whitespace).any(|it| it == word))
    };
    has_word(ask(&["is-system-running"]).await, b"stopping")
        || has_word(
            ask(&["list-jobs", "--no-legend", "pintle-pods.service"]).await,
            b"stop",
        )
}

async fn stop_node(data_dir: &Path, id: NodeId) -> anyhow::Result<usize> {
    let Some(container_runtime) = ContainerRuntime::find(data_dir)? else {
        return Ok(0);
    };
    let stop = async |cri: &_| stop_all(cri, data_dir).await;
    let stopped = graceful_stop::with_runtime(data_dir, id, &container_runtime, stop).await;
    if container_runtime == ContainerRuntime::Embedded {
        // Whatever a failure has left must not delay the machine.
        runtime::end_shims(&id.state_dir()).await;
    }
    stopped
}

/// Stops the containers and then the sandboxes of the node's pods, and returns the number of the former.
async fn stop_all(cri: &Cri, data_dir: &Path) -> anyhow::Result<usize> {
    let pods = graceful_stop::running(cri, data_dir).await?;
    let stopped = graceful_stop::stop(cri, &pods, POLICY).await;
    let listed = cri
        .runtime()
        .list_pod_sandbox(ListPodSandboxRequest::default())
        .await;
    let mut sandboxes = listed.context("failed to list pods")?.into_inner().items;
    sandboxes.retain(|it| graceful_stop::is_own(data_dir, it.labels.get(kubelet::sandbox::UID)));
    let results = join_all(sandboxes.iter().map(|it| cri.stop_sandbox(&it.id))).await;
    stopped?;
    let stopped: Result<(), _> = results.into_iter().collect();
    stopped.context("failed to stop a pod")?;
    Ok(pods.iter().map(Vec::len).sum())
}
