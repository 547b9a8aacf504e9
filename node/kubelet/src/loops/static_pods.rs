//! Static pods: manifests in a directory on the node, which run without an API server. If one is reachable, a mirror pod
//! makes each of them visible there.
//!
//! Source of the rules: Kubernetes, `pkg/kubelet/config` and `pkg/kubelet/pod`.

mod manifest;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::fd::OwnedFd;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::{Node, Pod};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::api::{Api, DeleteParams, PostParams, Preconditions};
use reconcile::informer::{Key, Store};
use rustix::fs::inotify::{CreateFlags, WatchFlags};
use tokio::io::unix::AsyncFd;
use tokio::sync::Notify;

use crate::base::pod::{PodExt, is_static};
use crate::base::pods::Pods as _;
use crate::pod_workers::workers::Workers;
use crate::state::shared::Shared;
pub(crate) use manifest::{MIRROR, is_mirror};

/// The interval at which the directory is reread without an inotify event, as in Kubernetes.
const PERIOD: Duration = Duration::from_secs(20);
/// The same while a pod waits for the termination of the one that it replaces.
const REPLACEMENT_PERIOD: Duration = Duration::from_millis(500);

/// Runs the static pods, if a directory is configured, for as long as it is polled. `known` are this node's pods on the
/// API server; `changed` is notified when mirror pods among them change.
pub(crate) async fn run(
    shared: &Shared,
    workers: &Workers,
    nodes: &Store<Node>,
    known: &Store<Pod>,
    changed: &Notify,
) {
    let Some(directory) = shared.config.pod_manifest_path.as_deref() else {
        return std::future::pending().await;
    };
    let watch = watch(directory);
    let mut running: BTreeMap<String, Arc<Pod>> = BTreeMap::new();
    loop {
        let desired = read(directory, &shared.config.node_name);
        running.retain(|uid, pod| {
            let stays = desired.contains_key(uid);
            if !stays {
                workers.remove(pod);
            }
            stays
        });
        let mut period = PERIOD;
        for (uid, pod) in desired {
            let Entry::Vacant(entry) = running.entry(uid) else {
                continue;
            };
            // Its predecessor has the same ports and files, and after a manifest was moved out and back, the same UID.
            if shared
                .table
                .get(pod.namespace(), pod.name())
                .is_some_and(|it| is_static(&it))
            {
                period = REPLACEMENT_PERIOD;
            } else {
                workers.apply(entry.insert(pod));
            }
        }
        if known.is_synced() {
            mirror(shared, nodes, known, &running).await;
        }
        tokio::select! {
            () = wait_for_inotify(watch.as_ref()) => {}
            () = changed.notified() => {}
            () = tokio::time::sleep(period) => {}
        }
    }
}

/// Reads all manifests into pods by UID. Invalid ones, and later ones for the same pod, are logged and skipped.
fn read(directory: &Path, node: &str) -> BTreeMap<String, Arc<Pod>> {
    let (mut pods, mut names) = (BTreeMap::new(), BTreeSet::new());
    let mut entries: Vec<_> = fs::read_dir(directory)
        .into_iter()
        .flatten()
        .flatten()
        .collect();
    entries.sort_by_key(fs::DirEntry::file_name);
    for entry in entries {
        let path = entry.path();
        let is_hidden = entry.file_name().to_string_lossy().starts_with('.');
        if is_hidden || !path.is_file() {
            continue;
        }
        let contents = osutil::fs::read(&path).map_err(manifest::Error::Read);
        match contents.and_then(|bytes| manifest::pod(&bytes, &path, node)) {
            Ok(pod) if !names.insert(Key::of(&pod.metadata)) => {
                tracing::warn!(path = %path.display(), "skipping a static pod manifest: another one has the same pod name");
            }
            Ok(pod) => {
                pods.insert(pod.uid().to_owned(), Arc::new(pod));
            }
            Err(error) => {
                tracing::warn!(path = %path.display(), error = error.to_string(), "failed to parse static pod manifest");
            }
        }
    }
    pods
}

/// Reconciles the mirror pods with the static pods.
async fn mirror(
    shared: &Shared,
    nodes: &Store<Node>,
    known: &Store<Pod>,
    running: &BTreeMap<String, Arc<Pod>>,
) {
    for (key, mirror_pod) in known.all() {
        let of = mirror_pod
            .metadata
            .annotations
            .as_ref()
            .and_then(|all| all.get(MIRROR));
        if let Some(of) = of
            && !running.contains_key(of)
        {
            remove(shared, &key, &mirror_pod).await;
        }
    }
    for (uid, pod) in running {
        let key = Key {
            namespace: pod.namespace().to_owned(),
            name: pod.name().to_owned(),
        };
        if let Some(mirror_pod) = known.get(&key) {
            if mirror_pod.is_deleting() {
                // Deleting a mirror pod stops no container; it is recreated afterwards.
                remove(shared, &key, &mirror_pod).await;
            }
            continue;
        }
        let mut mirror_pod = manifest::mirror(pod);
        let node = nodes.all().into_iter().next();
        mirror_pod.metadata.owner_references = node.map(|(_, node)| {
            vec![OwnerReference {
                api_version: "v1".to_owned(),
                kind: "Node".to_owned(),
                name: shared.config.node_name.clone(),
                uid: node.metadata.uid.clone().unwrap_or_default(),
                controller: Some(true),
                ..OwnerReference::default()
            }]
        });
        let api: Api<Pod> = Api::namespaced(shared.client.clone(), &key.namespace);
        let created = api.create(&PostParams::default(), &mirror_pod).await;
        shared
            .failures
            .track("create the mirror pod", &key, &created);
        if created.is_ok() {
            shared.reports.add(uid.clone());
        }
    }
}

async fn remove(shared: &Shared, key: &Key, mirror_pod: &Pod) {
    let api: Api<Pod> = Api::namespaced(shared.client.clone(), &key.namespace);
    let options = DeleteParams {
        grace_period_seconds: Some(0),
        preconditions: Some(Preconditions {
            uid: mirror_pod.metadata.uid.clone(),
            resource_version: None,
        }),
        ..DeleteParams::default()
    };
    let deleted = api.delete(&key.name, &options).await;
    shared
        .failures
        .track("delete the mirror pod", key, &deleted);
}

/// Sets up an inotify watch on a directory.
#[allow(
    deprecated,
    reason = "the replacement is unsafe; this descriptor is owned, so it stays valid"
)]
fn watch(directory: &Path) -> Option<AsyncFd<OwnedFd>> {
    let watch = || {
        let flags = CreateFlags::NONBLOCK | CreateFlags::CLOEXEC;
        let watch = rustix::fs::inotify::init(flags)?;
        let events = WatchFlags::CLOSE_WRITE
            | WatchFlags::MOVED_FROM
            | WatchFlags::MOVED_TO
            | WatchFlags::DELETE;
        rustix::fs::inotify::add_watch(&watch, directory, events)?;
        AsyncFd::new(watch)
    };
    match watch() {
        Ok(watch) => Some(watch),
        Err(error) => {
            tracing::debug!(%error, "failed to watch static pod directory, falling back to polling");
            None
        }
    }
}

async fn wait_for_inotify(watch: Option<&AsyncFd<OwnedFd>>) {
    let Some(watch) = watch else {
        return std::future::pending().await;
    };
    if let Ok(mut ready) = watch.readable().await {
        // Discard the events: the directory is read again anyway.
        let mut buffer = [0; 4096];
        while rustix::io::read(watch, &mut buffer).is_ok_and(|read| read > 0) {}
        ready.clear_ready();
    }
}
