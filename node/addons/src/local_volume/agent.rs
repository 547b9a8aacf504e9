//! Creates, grows and deletes the volumes of one node.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use async_trait::async_trait;
use k8s_openapi::api::core::v1::PersistentVolume;
use kube::{Api, Client, ResourceExt as _};
use reconcile::{Controller, Error, informer, run::until};
use tokio::sync::Mutex;
use tokio_util::sync::CancellationToken;

use super::disk::Disk;
use super::objects::Volume;
use super::{ANNOTATION, LABEL, Report, State};
use crate::annotations::NodeAnnotations;
use crate::blocking;
use crate::informer::Changes;

const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// The agent of one node.
pub struct VolumeAgent {
    node: String,
    directory: PathBuf,
    annotations: NodeAnnotations,
    changes: Changes,
    /// The kubelet's directories of the pods that each volume was prepared for. Held during all work on a disk.
    users: Mutex<BTreeMap<String, BTreeSet<PathBuf>>>,
}

impl VolumeAgent {
    /// `directory` holds the volumes, and is created with the first one.
    #[must_use]
    pub fn new(node: String, directory: PathBuf, annotations: NodeAnnotations) -> Self {
        Self {
            node,
            directory,
            annotations,
            changes: Changes::default(),
            users: Mutex::default(),
        }
    }

    /// Mounts a volume for the pod whose directory is `user`, and returns its path. `None` for the volumes of others.
    ///
    /// # Errors
    /// The message for the pod's Event.
    pub async fn prepare(
        &self,
        volume: &PersistentVolume,
        user: PathBuf,
    ) -> Result<Option<PathBuf>, String> {
        let Some(Volume { node, size, .. }) = Volume::of(volume.clone()) else {
            return Ok(None);
        };
        if node != self.node {
            return Err(format!("the volume is on node {node}"));
        }
        let name = volume.name_any();
        let mut users = self.users.lock().await;
        let users = users.entry(name.clone()).or_default();
        users.retain(|it| it.exists() && *it != user);
        let (disk, is_unused) = (Disk::new(&self.directory, &name), users.is_empty());
        let mounted = blocking(move || {
            // The reconcile loop reports a failure.
            _ = disk.grow(size, is_unused);
            disk.mount(size).map(|()| disk.data())
        });
        let path = mounted.await.map_err(|error| format!("{error:#}"))?;
        users.insert(user);
        self.changes.notify();
        Ok(Some(path))
    }

    async fn reconcile(&self, client: Client) -> Result<(), Error> {
        let config = informer::config().labels(LABEL);
        let volumes = self.changes.watch(Api::all(client), config, Volume::of);
        volumes.synced().await;
        loop {
            let mut report = Report {
                directory: self.directory.clone(),
                capacity: self.capacity(),
                volumes: BTreeMap::new(),
            };
            for (key, volume) in volumes.all() {
                if let Some(volume) = Option::as_ref(&volume).filter(|it| it.node == self.node) {
                    let state = self.sync(&key.name, volume).await;
                    report.volumes.insert(key.name, state);
                }
            }
            self.annotations.set(ANNOTATION, Some(&report));
            let has_failed = report
                .volumes
                .values()
                .any(|it| matches!(it, State::Failed(_)));
            self.changes
                .wait(has_failed.then_some(RETRY_INTERVAL))
                .await;
        }
    }

    async fn sync(&self, name: &str, volume: &Volume) -> State {
        let mut users = self.users.lock().await;
        if volume.is_finished {
            users.remove(name);
        }
        let is_unused = users
            .get(name)
            .is_none_or(|pods| !pods.iter().any(|it| it.exists()));
        let (disk, volume) = (Disk::new(&self.directory, name), volume.clone());
        let synced = blocking(move || {
            if volume.is_deletable {
                return disk.delete().map(|()| State::Deleted);
            }
            disk.grow(volume.size, is_unused)
                .map(|()| State::Size(volume.size))
        });
        synced
            .await
            .unwrap_or_else(|error| State::Failed(format!("{error:#}")))
    }

    fn capacity(&self) -> u64 {
        let mut existing = self.directory.ancestors();
        let disk = existing.find_map(|path| rustix::fs::statvfs(path).ok());
        disk.map_or(0, |it| it.f_blocks.saturating_mul(it.f_frsize))
    }
}

#[async_trait]
impl Controller for VolumeAgent {
    fn name(&self) -> &'static str {
        "local-volumes"
    }

    /// `client` must be allowed to list and watch PersistentVolumes.
    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        until(&stop, self.reconcile(client)).await
    }
}
