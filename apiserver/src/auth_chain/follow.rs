//! Feeds an authorizer with the objects of one resource from the watch cache.

use std::collections::HashSet;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use api::selector::Selectable;
use api::wire::json::span;
use serde_json::Value;
use tokio::sync::watch;

use crate::authz::node::pod_fields;
use crate::blocking;
use crate::cache::{Bucket, Cache, Decompressor, Entry, EventKind};

/// The number of events applied in one batch.
const BATCH: usize = 256;
/// How long a request waits for an authorizer that is behind the watch cache.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(3);

/// How many of a resource's events an authorizer has applied.
#[derive(Clone)]
pub(super) struct Progress {
    bucket: Arc<Bucket>,
    applied: watch::Sender<u64>,
}

impl Progress {
    pub(super) fn new(bucket: Arc<Bucket>) -> Self {
        let applied = watch::Sender::new(0);
        Self { bucket, applied }
    }

    /// If the watch cache has events now that are not applied, returns a future that waits for them.
    pub(super) fn backlog(&self) -> Option<impl Future<Output = ()> + use<>> {
        let count = self.bucket.event_count();
        let is_behind = *self.applied.borrow() < count;
        let mut applied = is_behind.then(|| self.applied.subscribe())?;
        Some(async move {
            let caught_up = applied.wait_for(|applied| *applied >= count);
            // After a timeout the request is decided on the stale state.
            let _ = tokio::time::timeout(CATCH_UP_TIMEOUT, caught_up).await;
        })
    }
}

/// The number of resources whose initial objects an authorizer has yet to receive. Until then its denials mean nothing.
#[derive(Clone)]
pub(super) struct InitialSync(watch::Sender<usize>);

impl InitialSync {
    pub(super) fn new(resources: usize) -> Self {
        Self(watch::Sender::new(resources))
    }

    pub(super) fn is_done(&self) -> bool {
        *self.0.borrow() == 0
    }

    pub(super) async fn done(&self) {
        // `self` holds the sender.
        let _ = self.0.subscribe().wait_for(|pending| *pending == 0).await;
    }
}

/// How the objects of a resource are read.
#[derive(Clone, Copy)]
pub(super) struct Reader {
    decode: fn(&Entry) -> Option<Value>,
    /// Whether an update changes nothing that the authorizer reads.
    is_same: fn(&Entry, &Entry) -> bool,
}

pub(super) const WHOLE: Reader = Reader {
    decode: whole,
    is_same: |_, _| false,
};

pub(super) const POD_REFERENCES: Reader = Reader {
    decode: pod_references,
    is_same: has_same_references,
};

fn whole(entry: &Entry) -> Option<Value> {
    entry.tree().ok()
}

fn is_unbound(pod: &Entry) -> bool {
    node_name(pod).is_some_and(str::is_empty)
}

fn node_name(pod: &Entry) -> Option<&str> {
    static POSITION: LazyLock<Option<usize>> =
        LazyLock::new(|| Selectable::builtin("", "Pod").find("spec.nodeName").ok());
    pod.fields.get((*POSITION)?).map(|name| &**name)
}

/// A bound pod's references change only with its ephemeral containers and its ResourceClaims.
fn has_same_references(old: &Entry, new: &Entry) -> bool {
    fn fixed(pod: &Entry) -> Option<(&str, &[u8])> {
        let json = pod.bare.as_ref().ok()?;
        let mut mutable = ["ephemeralContainers", "esourceClaimStatus"].into_iter();
        if mutable.any(|name| memchr::memmem::find(json, name.as_bytes()).is_some()) {
            return None;
        }
        Some((
            node_name(pod)?,
            &json[span::find(json, &["metadata", "uid"])?],
        ))
    }
    node_name(old) == node_name(new) && fixed(new).is_some_and(|new| Some(new) == fixed(old))
}

fn pod_references(entry: &Entry) -> Option<Value> {
    if is_unbound(entry) {
        return None;
    }
    let pod = pod_fields::decode(entry.bare.as_ref().ok()?);
    pod.ok().or_else(|| whole(entry))
}

/// Calls `on_change` for each object of a resource: with its current state, and again when it changes or is deleted.
pub(super) async fn follow_kind(
    cache: Arc<Cache>,
    resource_prefix: String,
    Reader { decode, is_same }: Reader,
    progress: Option<Progress>,
    sync: InitialSync,
    on_change: impl Fn(&str, &str, Option<Value>),
) {
    let bucket: Arc<Bucket> = cache.bucket(&resource_prefix);
    // The keys reported so far, so that a deletion missed between two snapshots is reported too.
    let mut reported: HashSet<Arc<str>> = HashSet::new();
    let mut sync = Some(sync);
    loop {
        let snapshot = cache.snapshot(&resource_prefix);
        reported.retain(|key| {
            let exists = snapshot.object(key).is_some();
            if !exists {
                let (namespace, name) = key.split_once('/').unwrap_or(("", key));
                on_change(namespace, name, None);
            }
            exists
        });
        blocking::for_objects(snapshot.len(), || {
            let mut decompressor = Decompressor::default();
            for object in snapshot.range("", "") {
                reported.insert(object.shared_key());
                let entry = object.brief_entry(&mut decompressor);
                on_change(entry.namespace(), entry.name(), decode(&entry));
            }
        });
        let mut cursor = bucket.follow_on(&snapshot);
        drop(snapshot);
        if let Some(InitialSync(pending)) = sync.take() {
            pending.send_modify(|pending| *pending = pending.saturating_sub(1));
        }
        // If the cursor expires, start over from a snapshot.
        while let Ok(events) = cursor.take(BATCH) {
            let is_idle = events.is_empty();
            for event in events {
                let entry = &event.object;
                let is_same = |before: &Arc<Entry>| is_same(before, entry);
                let object = match event.kind {
                    EventKind::Modified if event.before.as_ref().is_some_and(is_same) => continue,
                    EventKind::Deleted => {
                        reported.remove(&*entry.key);
                        None
                    }
                    EventKind::Added | EventKind::Modified => {
                        reported.insert((*entry.key).into());
                        decode(entry)
                    }
                };
                on_change(entry.namespace(), entry.name(), object);
            }
            if let Some(progress) = &progress {
                progress.applied.send_replace(cursor.position());
            }
            if is_idle {
                cursor.more().await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use api::schema::Gvk;
    use serde_json::json;

    use super::*;
    use crate::cache::ObjectShape;

    fn pod(patch: Value) -> Entry {
        let pod = json!({"metadata": {"uid": "1"}, "spec": {"nodeName": "a"}});
        let pod = api::patch::merge::apply(pod, patch).unwrap();
        Entry::new(
            "n/p",
            1,
            Ok(pod),
            &ObjectShape::of(&Gvk::new("", "v1", "Pod")),
        )
    }

    #[test]
    fn only_updates_that_keep_the_references_are_skipped() {
        let plain = pod(json!({}));
        assert!(has_same_references(
            &plain,
            &pod(json!({"status": {"phase": "Running"}}))
        ));
        for patch in [
            json!({"metadata": {"uid": "2"}}),
            json!({"spec": {"nodeName": null}}),
            json!({"spec": {"ephemeralContainers": [{"name": "debug"}]}}),
            json!({"status": {"resourceClaimStatuses": [{"name": "gpu"}]}}),
            json!({"status": {"extendedResourceClaimStatus": {"resourceClaimName": "gpu"}}}),
        ] {
            let other = pod(patch.clone());
            assert!(!has_same_references(&plain, &other), "{patch}");
            assert!(!has_same_references(&other, &plain), "{patch}");
        }
    }
}
