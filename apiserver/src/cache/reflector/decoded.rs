//! Decodes the batches of the reflector's watch.
//!
//! Batches grow when the reflector lags. Large ones are decoded on other threads, several at a time, so that its one task
//! only has to apply them in order.

use std::sync::Arc;

use bytes::Bytes;

use crate::blocking;
use crate::cache::listing::decode_one;
use crate::cache::shape::ShapesGuard;
use crate::cache::{Cache, Object};
use crate::storage::{Change, Stored, WatchBatch};

/// Decoding this much takes milliseconds, which repays the switch to another thread.
const LARGE_BYTES: usize = 128 << 10;

/// A batch with its objects.
pub(super) struct Decoded {
    pub(super) batch: WatchBatch,
    /// With the [version of the shapes](ShapesGuard::version) that they were built with. A small batch has none yet.
    ahead: Option<(u64, Vec<Update>)>,
}

/// A change of the cache.
pub(super) enum Update {
    /// An object with its resource prefix.
    Put(String, Object),
    Delete {
        key: Bytes,
        revision: i64,
    },
}

impl Decoded {
    pub(super) async fn of(cache: Arc<Cache>, batch: WatchBatch) -> Self {
        let size = |change: &Change| match change {
            Change::Put(stored) if cache.holds_key(&stored.key) => stored.value.len(),
            _ => 0,
        };
        if batch.changes.iter().map(size).sum::<usize>() < LARGE_BYTES {
            return Self { batch, ahead: None };
        }
        blocking::on_thread(move || {
            let shapes = cache.shapes.hold();
            let ahead = Some((shapes.version(), decode(&cache, &shapes, &batch)));
            Self { batch, ahead }
        })
        .await
    }

    /// The changes by the current shapes: a CRD's schema may have changed since they were decoded.
    pub(super) fn updates(self, cache: &Cache, shapes: &ShapesGuard<'_>) -> Vec<Update> {
        match self.ahead {
            Some((version, updates)) if version == shapes.version() => updates,
            _ => decode(cache, shapes, &self.batch),
        }
    }
}

fn decode(cache: &Cache, shapes: &ShapesGuard<'_>, batch: &WatchBatch) -> Vec<Update> {
    let changes = batch.changes.iter().filter(|it| cache.holds_key(it.key()));
    let update = |change: &Change| match change {
        Change::Put(stored) => {
            let (resource_prefix, object) = written_object(cache, shapes, stored)?;
            Some(Update::Put(resource_prefix, object))
        }
        Change::Delete { key, revision } => Some(Update::Delete {
            key: key.clone(),
            revision: *revision,
        }),
    };
    changes.filter_map(update).collect()
}

/// As [`decode_one`], without decoding a value that this server has written.
fn written_object(
    cache: &Cache,
    shapes: &ShapesGuard<'_>,
    stored: &Stored,
) -> Option<(String, Object)> {
    let own = cache.own_writes.take(stored);
    let Some(own) = own.filter(|_| cache.has_short_paths) else {
        return decode_one(cache, shapes, stored);
    };
    debug_assert_eq!(
        decode_one(cache, shapes, stored).and_then(|(_, it)| it.identity().cloned()),
        own.identity().cloned(),
        "an object is not read back as it was written"
    );
    Some((cache.split_key(&stored.key)?.0.to_owned(), own))
}

#[cfg(test)]
mod tests {
    use api::schema::Gvk;
    use serde_json::json;

    use super::*;
    use crate::cache::{Decompressor, ObjectShape};
    use crate::storage::{Store, route};

    /// Whether each object of a large batch is a custom resource for the cache, if `meanwhile` runs before they are applied.
    async fn are_custom(meanwhile: impl FnOnce(&Cache)) -> Vec<bool> {
        let route = route::to_servers(&["http://127.0.0.1:1".to_owned()], None).unwrap();
        let cache = Arc::new(Cache::new(Store::new(route), "/registry", 0));
        let put = |revision: i64| {
            let metadata = json!({"name": "a", "annotations": {"a": "a".repeat(LARGE_BYTES)}});
            let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata});
            Change::Put(Stored {
                key: "/registry/configmaps/default/a".into(),
                value: object.to_string().into(),
                revision,
                lease: 0,
            })
        };
        let batch = WatchBatch {
            changes: vec![put(1), put(2)],
            revision: 2,
        };
        let decoded = Decoded::of(cache.clone(), batch).await;
        assert!(decoded.ahead.is_some());
        meanwhile(&cache);
        let updates = decoded.updates(&cache, &cache.shapes.hold());
        let is_custom = |update| match update {
            Update::Put(_, object) => !object
                .entry(&mut Decompressor::default())
                .version
                .is_empty(),
            Update::Delete { .. } => unreachable!(),
        };
        updates.into_iter().map(is_custom).collect()
    }

    #[tokio::test]
    async fn a_batch_that_was_decoded_ahead_follows_a_later_shape() {
        assert_eq!(are_custom(|_| {}).await, [false, false]);
        let shape = ObjectShape::of(&Gvk::new("example.com", "v1", "Widget"));
        let reshape = |cache: &Cache| cache.set_shape("configmaps", shape);
        assert_eq!(are_custom(reshape).await, [true, true]);
    }
}
