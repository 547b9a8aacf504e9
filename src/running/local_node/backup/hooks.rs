//! How a pod wants to be treated during a backup, by its annotations: paused for a limited time, or told by commands.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, anyhow, ensure};
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt as _;
use kubelet::cri::Cri;
use proto::cri::{ContainerFilter, ContainerState, ContainerStateValue, ListContainersRequest};
use serde::{Deserialize, Serialize};

/// The longest pause, or 0 for none.
pub(super) const PAUSE: &str = "pintle.io/backup-pause";
pub(super) const PRE_HOOK: &str = "pintle.io/backup-pre-hook";
const POST_HOOK: &str = "pintle.io/backup-post-hook";
const CONTAINER: &str = "pintle.io/backup-container";
const DEFAULT_PAUSE: Duration = Duration::from_secs(60);
const HOOK_TIMEOUT: Duration = Duration::from_secs(10 * 60);
/// The file in the agent's directory with the post hooks that are owed.
const OWED: &str = "post-hooks";
/// How long a start waits for the container runtime, to run them.
const RUNTIME_ATTEMPTS: u32 = 60;

/// A pod that has mounted a volume.
pub(super) struct User {
    pub(super) uid: String,
    /// `namespace/name`.
    pub(super) name: String,
    pub(super) is_running: bool,
    /// For how long it may be paused; `None` if it is not.
    pub(super) pause: Option<Duration>,
    pub(super) pre_hook: Option<Hook>,
    pub(super) post_hook: Option<Hook>,
}

/// A command for a running container.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Hook {
    pod: String,
    container_id: String,
    command: Vec<String>,
}

impl User {
    /// `pod` is `None` if the kubelet no longer knows it.
    pub(super) async fn of(cri: &Cri, uid: String, pod: Option<&Pod>) -> anyhow::Result<Self> {
        let filter = ContainerFilter {
            state: Some(ContainerStateValue {
                state: ContainerState::ContainerRunning.into(),
            }),
            label_selector: [("io.kubernetes.pod.uid".to_owned(), uid.clone())]
                .into_iter()
                .collect(),
            ..ContainerFilter::default()
        };
        let listed = cri
            .runtime()
            .list_containers(ListContainersRequest {
                filter: Some(filter),
            })
            .await;
        let running = listed
            .map_err(|it| anyhow!("failed to list the containers: {}", it.message()))?
            .into_inner()
            .containers;
        let name = pod.map_or_else(
            || uid.clone(),
            |it| format!("{}/{}", it.namespace().unwrap_or_default(), it.name_any()),
        );
        let annotation = |key: &str| pod?.annotations().get(key);
        let first = || Some(&pod?.spec.as_ref()?.containers.first()?.name);
        let wanted = annotation(CONTAINER).or_else(first);
        let is_declared = |name: &String| {
            let mut specs = pod.iter().filter_map(|it| it.spec.as_ref());
            specs.any(|spec| {
                spec.containers
                    .iter()
                    .chain(spec.init_containers.iter().flatten())
                    .any(|it| it.name == *name)
            })
        };
        ensure!(
            wanted.is_none_or(is_declared),
            "the annotation {CONTAINER} of pod {name} names no container"
        );
        let container = running
            .iter()
            .find(|it| it.metadata.as_ref().map(|it| &it.name) == wanted);
        let hook = |key: &str| {
            Some(Hook {
                pod: name.clone(),
                container_id: container?.id.clone(),
                command: command(annotation(key)?),
            })
        };
        let limit = annotation(PAUSE)
            .map(|it| gocompat::duration::parse_non_negative(it))
            .transpose();
        let limit = limit
            .map_err(|cause| anyhow!("the annotation {PAUSE} of pod {name} is invalid: {cause}"))?;
        let pre_hook = hook(PRE_HOOK);
        // A hook replaces the pause, unless the pod asks for both, or the hook's container does not run.
        let pause = limit
            .or(pre_hook.is_none().then_some(DEFAULT_PAUSE))
            .filter(|it| !it.is_zero());
        Ok(Self {
            post_hook: hook(POST_HOOK),
            is_running: !running.is_empty(),
            uid,
            pause,
            pre_hook,
            name,
        })
    }
}

impl Hook {
    pub(super) async fn run(&self, cri: &Cri) -> anyhow::Result<()> {
        let pod = &self.pod;
        let response = cri
            .exec_sync(&self.container_id, &self.command, HOOK_TIMEOUT)
            .await;
        let response = response
            .map_err(|it| anyhow!("failed to run a hook of pod {pod}: {}", it.message()))?;
        let errors = String::from_utf8_lossy(&response.stderr);
        ensure!(
            response.exit_code == 0,
            "a hook of pod {pod} exited with {}: {:.300}",
            response.exit_code,
            errors.trim()
        );
        Ok(())
    }
}

/// Records the post hooks that have to run even if the node is killed before it gets to them.
pub(super) fn owe(work_dir: &Path, hooks: &[Hook]) -> anyhow::Result<()> {
    let path = work_dir.join(OWED);
    fs::write(&path, serde_json::to_vec(hooks)?)
        .with_context(|| format!("failed to write {}", path.display()))
}

/// Runs the post hooks that a killed process has left.
pub(super) async fn run_left(work_dir: &Path, endpoint: &str) {
    let bytes = fs::read(work_dir.join(OWED)).unwrap_or_default();
    let hooks: Vec<Hook> = serde_json::from_slice(&bytes).unwrap_or_default();
    let Some(cri) = Cri::new(endpoint).ok().filter(|_| !hooks.is_empty()) else {
        return;
    };
    for _ in 0..RUNTIME_ATTEMPTS {
        if cri.version().await.is_ok() {
            break;
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    for hook in hooks {
        if let Err(error) = hook.run(&cri).await {
            tracing::warn!(%error, "failed to finish an interrupted backup");
        }
    }
}

/// A JSON array is a program and its arguments, and any other text is for the container's shell.
fn command(text: &str) -> Vec<String> {
    serde_json::from_str(text).unwrap_or_else(|_| ["/bin/sh", "-c", text].map(str::to_owned).into())
}
