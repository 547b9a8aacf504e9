//! Per-resource settings of the watch cache: the selectable fields, and how stored objects are pruned and defaulted.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use api::schema::{Gvk, builtin};
use api::selector::Selectable;
use parking_lot::{RwLock, RwLockReadGuard};
use serde_json::Value;

use super::custom_shapes::Shapes;

/// How the cache indexes and normalizes the objects of one resource.
#[derive(Clone, Debug)]
pub struct ObjectShape {
    /// The fields that field selectors can use.
    pub selectable: Arc<Selectable>,
    /// Whether the objects are custom resources, each of which keeps the version it was stored in.
    pub is_custom: bool,
    /// The schemas of a custom resource; `None` until its CRD is known.
    pub shapes: Option<Arc<Shapes>>,
}

impl ObjectShape {
    /// Returns the shape for a kind.
    #[must_use]
    pub fn of(kind: &Gvk) -> Self {
        Self {
            selectable: Arc::new(Selectable::builtin(&kind.group, &kind.kind)),
            is_custom: builtin().kind(kind).is_none(),
            shapes: None,
        }
    }
}

type Table = HashMap<Box<str>, ObjectShape>;

/// The shapes of all resources, by resource prefix.
#[derive(Debug, Default)]
pub(super) struct ShapeTable {
    /// The shapes that were set explicitly.
    set: RwLock<Table>,
    /// The shapes inferred from stored objects, used where none was set.
    learned: RwLock<Table>,
    /// Counts the changes of `set`, under its lock.
    version: AtomicU64,
}

/// A lock on the shapes, held while objects are added, so that none is built with a shape that is being replaced.
pub(super) struct ShapesGuard<'a> {
    set: RwLockReadGuard<'a, Table>,
    learned: &'a RwLock<Table>,
    version: &'a AtomicU64,
}

impl ShapeTable {
    pub(super) fn hold(&self) -> ShapesGuard<'_> {
        ShapesGuard {
            set: self.set.read(),
            learned: &self.learned,
            version: &self.version,
        }
    }

    /// Sets a resource's shape. `then` rebuilds the objects already cached, and is told whether a shape was set before.
    pub(super) fn set(
        &self,
        resource_prefix: &str,
        shape: ObjectShape,
        then: impl FnOnce(&ObjectShape, bool),
    ) {
        let mut set = self.set.write();
        then(&shape, set.contains_key(resource_prefix));
        set.insert(resource_prefix.into(), shape);
        self.version.fetch_add(1, Relaxed);
    }
}

impl ShapesGuard<'_> {
    /// A number that differs once a shape has been set.
    pub(super) fn version(&self) -> u64 {
        self.version.load(Relaxed)
    }

    /// Returns the shape of the resource that this object belongs to.
    pub(super) fn of(&self, resource_prefix: &str, object: Option<&Value>) -> ObjectShape {
        if let Some(known) = self.set.get(resource_prefix) {
            return known.clone();
        }
        if let Some(known) = self.learned.read().get(resource_prefix) {
            return known.clone();
        }
        let text = |key: &str| object.and_then(|it| it[key].as_str()).unwrap_or_default();
        let shape = ObjectShape::of(&Gvk::parse(text("apiVersion"), text("kind")));
        if object.is_some() {
            self.learned
                .write()
                .insert(resource_prefix.into(), shape.clone());
        }
        shape
    }
}
