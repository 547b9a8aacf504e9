//! A node's part in [the backups of volumes and images](crate::operations::volume_backup): it carries out a server's
//! orders, one at a time. Until it gets one, it costs nothing.

mod directory;
mod downloads;
mod group;
mod hooks;
mod images;
mod known;
mod pause;
mod repository;
mod restore;
mod source;
mod spool;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use addons::local_volume::Volumes;
use anyhow::Context as _;
use bytes::Bytes;
use http::Request;
use kubelet::pods::Pods;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use super::node_config::NodeConfig;
use crate::clients::exchange::{self, Sender};
use crate::clients::restic;
use crate::operations::volume_backup::order::{
    Content, Inspection, Need, ORDER, OUTCOME, Order, RestoreTask, Restored, SaveTask, Saved,
};
use crate::state::data_dir::VOLUMES;
use pause::Pauses;

/// Files that only save time are kept on a disk while it has this much room besides.
const SPARE_BYTES: u64 = 1 << 30;

/// The agent of one node.
pub(crate) struct Agent {
    node: String,
    volumes_dir: PathBuf,
    kubelet_root: PathBuf,
    /// The store of the built-in runtime, if the node uses that.
    images: Option<PathBuf>,
    /// The CRI endpoint.
    endpoint: String,
    /// For mounts and temporary files.
    work_dir: PathBuf,
    pauses: Pauses,
    turn: tokio::sync::Mutex<()>,
}

/// What the work on one order shares.
struct Session<'a> {
    agent: &'a Agent,
    server: Sender,
    password: String,
    pods: Arc<dyn Pods>,
    /// Cancelled when the server is gone. Hooks still run then, so the work is not simply dropped.
    ended: CancellationToken,
}

impl Agent {
    /// Also undoes what a backup has left behind when the node was killed.
    pub(crate) fn start(node: &NodeConfig) -> Arc<Self> {
        let kubelet_root = node.data_dir.join("kubelet");
        let work_dir = kubelet_root.join("backup");
        let agent = Arc::new(Self {
            node: node.name.clone(),
            volumes_dir: node.data_dir.join(VOLUMES),
            images: node
                .runtime
                .is_none()
                .then(|| node.data_dir.join("runtime/images")),
            endpoint: node.endpoint(),
            pauses: Pauses::new(node.id.cgroup_root(), &work_dir),
            kubelet_root,
            work_dir,
            turn: tokio::sync::Mutex::default(),
        });
        if agent.work_dir.exists() {
            let agent = agent.clone();
            tokio::spawn(async move {
                let _turn = agent.turn.lock().await;
                agent.clean_up().await;
            });
        }
        agent
    }

    /// Whether a backup has paused the pod with this UID at any time `since`.
    pub(crate) fn was_paused(&self, uid: &str, since: Instant) -> bool {
        self.pauses.was_paused(uid, since)
    }

    /// Carries out the order on a server's connection.
    pub(crate) async fn serve(&self, connection: hyper::upgrade::Upgraded, pods: Arc<dyn Pods>) {
        let (server, driver) = match exchange::connect(connection).await {
            Ok(connected) => connected,
            Err(error) => {
                return tracing::warn!(%error, "failed to accept a server's order for backups");
            }
        };
        let ended = CancellationToken::new();
        let guard = ended.clone().drop_guard();
        tokio::spawn(async move {
            // The server learns of a broken connection by itself.
            let _ = driver.await;
            drop(guard);
        });
        let session = Session {
            agent: self,
            server: server.clone(),
            password: String::new(),
            pods,
            ended,
        };
        let outcome = session.run().await.map_err(|error| format!("{error:#}"));
        server
            .send(request(OUTCOME, json!(outcome).to_string().into()))
            .await;
    }

    fn volumes(&self) -> Volumes {
        Volumes::new(self.volumes_dir.clone())
    }

    async fn clean_up(&self) {
        self.pauses.thaw_left();
        hooks::run_left(&self.work_dir, &self.endpoint).await;
        let work_dir = self.work_dir.clone();
        let removed = blocking(move || {
            sys::mount::unmount_below(&work_dir)?;
            Ok(sys::fs::remove_tree(&work_dir)?)
        });
        if let Err(error) = removed.await {
            tracing::warn!(
                error = format!("{error:#}"),
                "failed to remove {}",
                self.work_dir.display()
            );
        }
    }
}

impl Session<'_> {
    async fn run(mut self) -> anyhow::Result<Value> {
        let order = self.server.send(request(ORDER, Bytes::new())).await;
        let order = serde_json::from_slice(order.body())
            .ok()
            .context("the order is of a later release")?;
        let agent = self.agent;
        if matches!(order, Order::Inspect) {
            downloads::remove_abandoned(&agent.kubelet_root).await;
            let has_images = images::exist(agent).await?;
            let obstacle = blocking(|| Ok(restic::version()?))
                .await
                .err()
                .map(|it| it.to_string());
            return Ok(json!(Inspection {
                has_images,
                knows_directories: true,
                obstacle
            }));
        }
        let _turn = agent.turn.lock().await;
        create_dir(&agent.work_dir)?;
        let outcome = match order {
            Order::Inspect => Ok(Value::Null),
            Order::Save { password, tasks } => {
                self.password = password;
                Ok(json!(self.save(&tasks).await))
            }
            Order::Restore { password, task } => {
                self.password = password;
                self.restore(&task).await.map(|it| json!(it))
            }
        };
        agent.clean_up().await;
        outcome
    }

    async fn save(&self, tasks: &[SaveTask]) -> Vec<Result<Option<Saved>, String>> {
        let mut outcomes = vec![Ok(None); tasks.len()];
        for positions in group::partition(self, tasks) {
            let has = |need| positions.iter().any(|it| tasks[*it].need == need);
            let first = &tasks[positions[0]];
            let saved = if !has(Need::Due) {
                continue;
            } else if has(Need::Blocked) {
                Err(anyhow::anyhow!(
                    "another volume of its pod cannot be backed up"
                ))
            } else if first.content == Content::Images {
                images::save(self, positions[0], first)
                    .await
                    .map(|it| vec![it])
            } else {
                group::save(self, tasks, &positions).await
            };
            for (index, position) in positions.iter().enumerate() {
                outcomes[*position] = saved
                    .as_ref()
                    .map(|all| all.get(index).cloned())
                    .map_err(|error| format!("{error:#}"));
            }
        }
        outcomes
    }

    async fn restore(&self, task: &RestoreTask) -> anyhow::Result<Restored> {
        match task.content.clone() {
            Content::Volume {
                directory,
                record,
                generation,
            } => restore::run(self, task, directory, record, generation).await,
            Content::Directory { path, .. } => directory::restore(self, task, path).await,
            Content::Images => images::restore(self, &task.id)
                .await
                .map(|()| Restored::default()),
        }
    }

    /// The UIDs of the pods that use a volume.
    fn users_of(&self, content: &Content) -> BTreeSet<String> {
        match content {
            Content::Volume {
                directory, record, ..
            } => {
                let names = [directory, &record.persistent_volume].into_iter();
                names
                    .flat_map(|name| {
                        kubelet::volume::pods_with_mount(&self.agent.kubelet_root, name)
                    })
                    .collect()
            }
            // A `hostPath` volume has no mount of the kubelet's.
            Content::Directory { record, .. } => {
                let pods = self
                    .pods
                    .all()
                    .into_iter()
                    .filter(|it| directory::has_claim(it, &record.claim));
                pods.filter_map(|it| it.metadata.uid.clone()).collect()
            }
            Content::Images => BTreeSet::new(),
        }
    }

    /// Awaits `work`, unless the server goes away first.
    async fn while_connected<T>(
        &self,
        work: impl Future<Output = anyhow::Result<T>>,
    ) -> anyhow::Result<T> {
        self.ended
            .run_until_cancelled(work)
            .await
            .context("the server has gone away")?
    }
}

fn request(path: &'static str, body: Bytes) -> Request<Bytes> {
    Request::post(path).body(body).expect("the path is valid")
}

fn create_dir(path: &Path) -> anyhow::Result<()> {
    osutil::fs::create_private_dir(path)
        .with_context(|| format!("failed to create {}", path.display()))
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> anyhow::Result<T> + Send + 'static,
) -> anyhow::Result<T> {
    tokio::task::spawn_blocking(work).await?
}
