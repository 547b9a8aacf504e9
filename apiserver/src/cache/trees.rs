//! Recently decoded objects, for the few that most writes read, such as their Namespace.

use std::num::NonZeroUsize;
use std::sync::Arc;

use lru::LruCache;
use parking_lot::Mutex;
use serde_json::Value;

use super::Entry;

const MAX_TREES: NonZeroUsize = NonZeroUsize::new(64).expect("it is not zero");
/// The size limit of an object's JSON. Its tree is about ten times as large.
const MAX_BYTES: usize = 8 << 10;

/// The key is the address of the entry. The value holds the entry, so the address is not reused.
type Decoded = LruCache<usize, (Arc<Entry>, Arc<Value>)>;

#[derive(Debug)]
pub(crate) struct Trees(Mutex<Decoded>);

impl Default for Trees {
    fn default() -> Self {
        Self(Mutex::new(LruCache::new(MAX_TREES)))
    }
}

impl Trees {
    /// As [`Entry::tree`].
    pub(crate) fn get(&self, entry: &Arc<Entry>) -> Option<Arc<Value>> {
        let key = Arc::as_ptr(entry).addr();
        if let Some((_, tree)) = self.0.lock().get(&key) {
            return Some(tree.clone());
        }
        let tree = Arc::new(entry.tree().ok()?);
        if entry.size() <= MAX_BYTES {
            self.0.lock().put(key, (entry.clone(), tree.clone()));
        }
        Some(tree)
    }
}

#[cfg(test)]
mod tests {
    use api::schema::Gvk;
    use serde_json::json;

    use super::*;
    use crate::cache::ObjectShape;

    #[test]
    fn each_version_is_decoded_once() {
        let shape = ObjectShape::of(&Gvk::new("", "v1", "Namespace"));
        let entry = |revision| {
            Arc::new(Entry::new(
                "a",
                revision,
                Ok(json!({"metadata": {}})),
                &shape,
            ))
        };
        let (trees, first) = (Trees::default(), entry(1));
        assert!(Arc::ptr_eq(
            &trees.get(&first).unwrap(),
            &trees.get(&first).unwrap()
        ));
        drop(first);
        for revision in 2..200 {
            let tree = trees.get(&entry(revision)).unwrap();
            assert_eq!(tree["metadata"]["resourceVersion"], revision.to_string());
        }
    }
}
