//! A compiled view of the objects of one admission configuration resource.
//!
//! It needs no task: a request that finds the watch cache changed compiles the objects that are new.

use std::fmt;
use std::sync::Arc;

use parking_lot::Mutex;
use serde_json::Value;

use crate::cache::{Cache, Snapshot};

/// The objects of a resource in `admissionregistration.k8s.io`, each compiled once per revision.
pub(crate) struct View<T> {
    /// The plural, which is also the storage key prefix.
    plural: &'static str,
    compile: fn(&Value) -> T,
    current: Mutex<Option<Compiled<T>>>,
}

struct Compiled<T> {
    snapshot: Snapshot,
    /// The name and revision of each item.
    sources: Vec<(Box<str>, i64)>,
    items: Arc<[Arc<T>]>,
}

impl<T> fmt::Debug for View<T> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_tuple("View").field(&self.plural).finish()
    }
}

impl<T> View<T> {
    pub(crate) fn new(plural: &'static str, compile: fn(&Value) -> T) -> Self {
        Self {
            plural,
            compile,
            current: Mutex::new(None),
        }
    }

    pub(crate) fn is_empty(&self, cache: &Cache) -> bool {
        cache.bucket(self.plural).is_empty()
    }

    /// Returns the compiled objects, sorted by name.
    pub(crate) fn get(&self, cache: &Cache) -> Arc<[Arc<T>]> {
        let mut current = self.current.lock();
        let snapshot = cache.snapshot(self.plural);
        let compiled = match current.take() {
            Some(same) if same.snapshot.is_same(&snapshot) => same,
            previous => self.rebuild(snapshot, previous.as_ref()),
        };
        current.insert(compiled).items.clone()
    }

    fn rebuild(&self, snapshot: Snapshot, previous: Option<&Compiled<T>>) -> Compiled<T> {
        let (mut sources, mut items) = (Vec::new(), Vec::new());
        for entry in snapshot.from("", "") {
            let source = (entry.key.clone(), entry.revision);
            let unchanged = previous.and_then(|previous| {
                let at = previous.sources.binary_search(&source).ok()?;
                Some(previous.items[at].clone())
            });
            let compile = || entry.tree().map(|tree| Arc::new((self.compile)(&tree)));
            match unchanged.map_or_else(compile, Ok) {
                Ok(item) => {
                    sources.push(source);
                    items.push(item);
                }
                Err(error) => {
                    let (resource, name) = (self.plural, entry.name());
                    tracing::error!(
                        resource,
                        name, %error,
                        "failed to decode admission configuration"
                    );
                }
            }
        }
        Compiled {
            snapshot,
            sources,
            items: items.into(),
        }
    }
}
