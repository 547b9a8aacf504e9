//! The pod and status cache: this node's pods with their latest status, and the updates not yet written to the API server.

mod summary;
mod terminations;

use std::collections::BTreeMap;
use std::sync::Arc;

use k8s_openapi::api::core::v1::{Pod, PodStatus};
use parking_lot::{Mutex, RwLock};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::base::hooks::Hooks;
use crate::base::pod::{PodExt, is_static, is_terminal_phase};
use crate::base::pods::{MountedClaim, Pods, Terminations};

/// This node's pods and their latest statuses, by UID.
pub(crate) struct Table {
    hooks: Arc<dyn Hooks>,
    entries: RwLock<BTreeMap<String, Entry>>,
    terminations: Mutex<Terminations>,
    synced: CancellationToken,
}

#[derive(Debug)]
struct Entry {
    pod: Arc<Pod>,
    /// The status last seen on the API server.
    server: Option<PodStatus>,
    /// Incremented with each new status.
    version: u64,
    /// The last status version written to the API server.
    written: watch::Sender<u64>,
    claims: Vec<MountedClaim>,
}

impl Entry {
    fn is_outdated(&self) -> bool {
        let is_written = self.version > 0 && *self.written.borrow() == self.version;
        // The server's copy of a static pod is another object, and a terminal phase cannot be changed.
        let server = self.server.as_ref().filter(|_| !is_static(&self.pod));
        let server = server.filter(|it| !is_terminal_phase(it.phase.as_deref()));
        is_written && server.is_some_and(|it| summary::differs(it, self.pod.status()))
    }
}

impl Table {
    pub(crate) fn new(hooks: Arc<dyn Hooks>) -> Self {
        Self {
            hooks,
            entries: RwLock::default(),
            terminations: Mutex::default(),
            synced: CancellationToken::new(),
        }
    }

    /// Stores the API server's pod, keeping the kubelet's own status if it has computed one.
    pub(crate) fn put(&self, pod: &Arc<Pod>) {
        let mut entries = self.entries.write();
        match entries.get_mut(pod.uid()) {
            Some(entry) => {
                entry.server.clone_from(&pod.status);
                let mut merged = Pod::clone(pod);
                if entry.version > 0 {
                    merged.status.clone_from(&entry.pod.status);
                }
                entry.pod = Arc::new(merged);
            }
            None => {
                let entry = Entry {
                    pod: pod.clone(),
                    server: pod.status.clone(),
                    version: 0,
                    written: watch::Sender::new(0),
                    claims: Vec::new(),
                };
                entries.insert(pod.uid().to_owned(), entry);
            }
        }
    }

    /// Records the PVCs that a pod has mounted.
    pub(crate) fn set_claims(&self, uid: &str, claims: Vec<MountedClaim>) {
        if let Some(entry) = self.entries.write().get_mut(uid) {
            entry.claims = claims;
        }
    }

    /// Removes a pod.
    pub(crate) fn remove(&self, uid: &str) {
        self.entries.write().remove(uid);
    }

    /// Records a status, and returns whether it has changed.
    pub(crate) fn set(&self, uid: &str, status: PodStatus) -> bool {
        let mut entries = self.entries.write();
        let Some(entry) = entries.get_mut(uid) else {
            return false;
        };
        if entry.version > 0 && entry.pod.status.as_ref() == Some(&status) {
            return false;
        }
        terminations::count(&mut self.terminations.lock(), entry.pod.status(), &status);
        let mut pod = Pod::clone(&entry.pod);
        pod.status = Some(status);
        entry.pod = Arc::new(pod);
        entry.version += 1;
        true
    }

    /// The pod with its newest status, and the status's version.
    #[must_use]
    pub(crate) fn newest(&self, uid: &str) -> Option<(Arc<Pod>, u64)> {
        let entries = self.entries.read();
        let entry = entries.get(uid)?;
        Some((entry.pod.clone(), entry.version))
    }

    /// Whether the API server already has the newest status, written before a kubelet restart.
    #[must_use]
    pub(crate) fn is_known(&self, uid: &str) -> bool {
        let entries = self.entries.read();
        let entry = entries.get(uid);
        entry.is_some_and(|entry| *entry.written.borrow() == 0 && entry.server == entry.pod.status)
    }

    /// Whether the server has lost a status that was written, as after an outage of the node or a restored store.
    #[must_use]
    pub(crate) fn is_outdated(&self, uid: &str) -> bool {
        self.entries.read().get(uid).is_some_and(Entry::is_outdated)
    }

    /// The UIDs of all pods that are [outdated](Self::is_outdated).
    pub(crate) fn outdated(&self) -> Vec<String> {
        let entries = self.entries.read();
        let outdated = entries.iter().filter(|(_, entry)| entry.is_outdated());
        outdated.map(|(uid, _)| uid.clone()).collect()
    }

    /// Records that a status version was written to the API server.
    pub(crate) fn written(&self, uid: &str, version: u64) {
        if let Some(entry) = self.entries.read().get(uid) {
            entry.written.send_replace(version);
        }
    }

    /// Waits until the newest status is written to the API server.
    pub(crate) async fn flushed(&self, uid: &str) {
        let waiting = {
            let entries = self.entries.read();
            let entry = entries.get(uid);
            entry.map(|entry| (entry.written.subscribe(), entry.version))
        };
        if let Some((mut written, version)) = waiting {
            // Also returns when the pod is removed.
            let _ = written.wait_for(|written| *written >= version).await;
        }
    }
}

impl Pods for Table {
    fn synced(&self) -> CancellationToken {
        self.synced.clone()
    }

    fn claims(&self) -> Vec<MountedClaim> {
        let entries = self.entries.read();
        let claims = entries.values().flat_map(|it| &it.claims);
        let with_usage = |claim: &MountedClaim| {
            // The mount point of a `local` PersistentVolume has its name.
            let volume = claim.path.file_name().and_then(|it| it.to_str());
            MountedClaim {
                usage: volume.and_then(|it| self.hooks.volume_usage(it)),
                ..claim.clone()
            }
        };
        claims.map(with_usage).collect()
    }

    fn terminations(&self) -> Terminations {
        self.terminations.lock().clone()
    }

    fn all(&self) -> Vec<Arc<Pod>> {
        let entries = self.entries.read();
        entries.values().map(|entry| entry.pod.clone()).collect()
    }

    fn get(&self, namespace: &str, name: &str) -> Option<Arc<Pod>> {
        let entries = self.entries.read();
        let mut pods = entries.values().map(|entry| &entry.pod);
        pods.find(|pod| pod.namespace() == namespace && pod.name() == name)
            .cloned()
    }
}
