//! Decides when the trash is purged. A restore of the cluster brings PVs back, so the API server is asked first.

#[cfg(test)]
mod tests;

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::PersistentVolume;
use kube::api::ListParams;
use kube::{Api, Client};
use parking_lot::Mutex;
use reconcile::{Error, FailureLog};
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use super::LABEL;
use super::objects::Volume;
use super::worker::{RESYNC_INTERVAL, Shared};
use crate::blocking;

/// A full disk may be why the API server is unreachable, so it is relieved without a response after this time.
const API_TIMEOUT: Duration = Duration::from_secs(30);
/// Evictions wait for each purge, so the requests that follow such a timeout get less time.
const OUTAGE_TIMEOUT: Duration = Duration::from_secs(3);
/// How long that lasts. An API server that is back but slow must be heard again.
const OUTAGE_ASSUMED_FOR: Duration = Duration::from_secs(30);
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct Sweeper {
    node: String,
    shared: Shared,
    /// `None` until it runs.
    client: watch::Sender<Option<Client>>,
    outage: Outage,
    failures: FailureLog,
}

impl Sweeper {
    pub(super) fn new(node: String, shared: Shared) -> Self {
        Self {
            node,
            shared,
            client: watch::Sender::new(None),
            outage: Outage::default(),
            failures: FailureLog::default(),
        }
    }

    pub(super) async fn run(&self, client: Client) -> Result<(), Error> {
        self.client.send_replace(Some(client));
        let volumes = &self.shared.volumes;
        let retention = self.shared.settings.trash_retention;
        loop {
            if !tokio::fs::try_exists(volumes.path()).await.unwrap_or(true) {
                let mut statuses = self.shared.statuses.subscribe();
                drop(statuses.wait_for(|all| !all.is_empty()).await);
            }
            let now = Timestamp::now();
            let trash = volumes.trash();
            let is_due = blocking(move || trash.is_due(retention, now)).await;
            let awaited = if is_due { self.awaited().await } else { None };
            let trash = volumes.trash();
            let swept = blocking(move || trash.sweep(retention, now, awaited.as_deref())).await;
            self.failures
                .track("empty the trash of", volumes.path().display(), &swept);
            tokio::time::sleep(RESYNC_INTERVAL).await;
        }
    }

    /// Purges the oldest volume if the trash is on the file system of `path`. Returns whether it has.
    pub(super) async fn reclaim(&self, path: &Path) -> bool {
        let trash = self.shared.volumes.trash();
        let path = path.to_owned();
        let could_help = blocking(move || {
            let device = |path: &Path| path.metadata().map(|it| it.dev()).ok();
            device(&trash.0) == device(&path) && trash.list().is_ok_and(|it| !it.is_empty())
        });
        if !could_help.await {
            return false;
        }
        let awaited = self.awaited().await.unwrap_or_default();
        let trash = self.shared.volumes.trash();
        blocking(move || {
            let entries = trash.purgeable(&awaited).unwrap_or_default();
            entries.iter().any(|it| trash.purge_early(it).is_ok())
        })
        .await
    }

    /// The directories that this node's PVs need and lack; `None` if the API server does not tell.
    async fn awaited(&self) -> Option<Vec<String>> {
        let mut volumes = self.outage.limit(self.list()).await??;
        volumes.retain(|it| it.node == self.node && !it.is_deletable);
        let disks = self.shared.volumes.clone();
        let missing = blocking(move || {
            let names = volumes.into_iter().map(|it| it.directory);
            names
                .filter(|it| !matches!(disks.disk(it).record(), Ok(Some(_))))
                .collect()
        });
        Some(missing.await)
    }

    async fn list(&self) -> Option<Vec<Volume>> {
        let mut client = self.client.subscribe();
        let client = client.wait_for(Option::is_some).await.ok()?.clone()?;
        let selector = ListParams::default().labels(LABEL);
        let api = Api::<PersistentVolume>::all(client);
        loop {
            let listed = api.list(&selector).await;
            self.failures
                .track("list the PersistentVolumes of", &self.node, &listed);
            if let Ok(listed) = listed {
                return Some(listed.into_iter().filter_map(Volume::of).collect());
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }
}

/// When the API server last let [`API_TIMEOUT`] pass, unless it has responded since.
#[derive(Default)]
struct Outage(Mutex<Option<Instant>>);

impl Outage {
    /// Awaits a request, or returns `None` if it times out.
    async fn limit<T>(&self, request: impl Future<Output = T>) -> Option<T> {
        let noticed = *self.0.lock();
        let is_down = noticed.is_some_and(|at| at.elapsed() < OUTAGE_ASSUMED_FOR);
        let limit = if is_down { OUTAGE_TIMEOUT } else { API_TIMEOUT };
        let response = timeout(limit, request).await.ok();
        if response.is_some() {
            *self.0.lock() = None;
        } else if !is_down {
            *self.0.lock() = Some(Instant::now());
        }
        response
    }
}
