//! The graceful stop of a node's containers while its process does not run.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use futures::future::join_all;
use kubelet::cri::Cri;
use kubelet::offline_stop::Policy;
use kubelet::sandbox::{NAME, NAMESPACE, UID};
use proto::cri::{Container, ContainerState, ListContainersRequest};
use tokio_util::sync::CancellationToken;

use super::container_runtime::ContainerRuntime;
use super::identity::NodeId;
use super::lasting_data::Purge;

const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How many pods a message names.
const MAX_NAMED: usize = 5;
const WHOLE_GRACE: Policy = Policy {
    runs_hooks: true,
    max_grace: u32::MAX,
};

/// Which pods get their hooks, SIGTERM and their grace period before a node is taken down.
pub(crate) enum Grace {
    All,
    /// Those with data that outlasts a purge.
    Outlasting(Purge),
    None,
}

/// The flag of the commands that end pods.
#[derive(clap::Args)]
pub(crate) struct GraceFlags {
    /// Kill the pods at once, without preStop hooks, SIGTERM and their grace period
    #[arg(long, env = "PINTLE_STOP_NOW", value_parser = clap::builder::FalseyValueParser::new())]
    pub(crate) now: bool,
}

/// Runs `work` with a client of the node's runtime. The embedded one is served meanwhile, by tasks that last as long as
/// the async runtime.
pub(crate) async fn with_runtime<T>(
    data_dir: &Path,
    id: NodeId,
    container_runtime: &ContainerRuntime,
    work: impl AsyncFnOnce(&Cri) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    if let ContainerRuntime::Other(endpoint) = container_runtime {
        return work(&Cri::new(endpoint)?).await;
    }
    let serving = runtime::serve(id.runtime(data_dir), CancellationToken::new());
    let working = async {
        while tokio::net::UnixStream::connect(id.socket()).await.is_err() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        work(&Cri::new(&format!("unix://{}", id.socket().display()))?).await
    };
    tokio::select! {
        Err(error) = serving => Err(error.into()),
        done = working => done,
    }
}

/// Whether the pod with this UID has a directory in `data_dir`: an external runtime may have others.
pub(crate) fn is_own(data_dir: &Path, uid: Option<&String>) -> bool {
    uid.is_some_and(|uid| data_dir.join("kubelet/pods").join(uid).exists())
}

/// The running containers of each of the node's pods.
pub(crate) async fn running(cri: &Cri, data_dir: &Path) -> anyhow::Result<Vec<Vec<Container>>> {
    let request = ListContainersRequest::default();
    let listed = cri.runtime().list_containers(request).await;
    let listed = listed.context("failed to list containers")?.into_inner();
    let mut pods: BTreeMap<String, Vec<Container>> = BTreeMap::new();
    for container in listed.containers {
        if container.state() == ContainerState::ContainerRunning
            && is_own(data_dir, container.labels.get(UID))
        {
            let pod = pods.entry(container.pod_sandbox_id.clone()).or_default();
            pod.push(container);
        }
    }
    Ok(pods.into_values().collect())
}

/// Stops the containers of all these pods at once.
pub(crate) async fn stop(cri: &Cri, pods: &[Vec<Container>], policy: Policy) -> anyhow::Result<()> {
    let results = join_all(pods.iter().map(|pod| policy.stop(cri, pod))).await;
    let stopped: Result<(), _> = results.into_iter().collect();
    stopped.context("failed to stop a container")
}

impl Grace {
    /// Stops the containers of the pods that it applies to, and says on stderr what it waits for.
    pub(super) async fn give(&self, cri: &Cri, data_dir: &Path) -> anyhow::Result<()> {
        let mut pods = Vec::new();
        for pod in running(cri, data_dir).await? {
            let applies = match self {
                Self::All => true,
                Self::Outlasting(purge) => purge.spares_data_of(cri, &pod).await,
                Self::None => false,
            };
            if applies {
                pods.push(pod);
            }
        }
        announce(&pods);
        stop(cri, &pods, WHOLE_GRACE).await
    }
}

/// Says on stderr which pods a command waits for, and returns their longest grace period.
pub(super) fn announce(pods: &[Vec<Container>]) -> Option<Duration> {
    let longest = pods.iter().map(|pod| WHOLE_GRACE.grace(pod)).max()?;
    // A failed write to stderr cannot be reported anywhere.
    let _ = writeln!(
        std::io::stderr(),
        "waiting up to {longest} s for pods to stop (--now kills them): {}",
        names(pods)
    );
    Some(Duration::from_secs(longest.into()))
}

fn names(pods: &[Vec<Container>]) -> String {
    let name = |pod: &Vec<Container>| {
        let labels = &pod.first()?.labels;
        Some(format!("{}/{}", labels.get(NAMESPACE)?, labels.get(NAME)?))
    };
    let mut names: Vec<String> = pods.iter().filter_map(name).collect();
    names.sort();
    if names.len() > MAX_NAMED {
        let others = names.split_off(MAX_NAMED).len();
        names.push(format!("and {others} more"));
    }
    names.join(", ")
}
