//! Per-resource settings of the watch cache: the selectable fields, and how stored objects are pruned and defaulted.

use std::collections::HashMap;
use std::sync::Arc;

use api::schema::{Gvk, builtin};
use api::selector::Selectable;
use parking_lot::{RwLock, RwLockReadGuard};
use serde_json::Value;

use crate::custom::Shapes;

/// How the cache indexes and normalizes the objects of one resource.
#[derive(Clone, Debug)]
pub struct ObjectShape {
    /// What they can be selected by.
    pub selectable: Arc<Selectable>,
    /// Whether they are of no built-in kind. Then each keeps the version that it was stored in.
    pub is_custom: bool,
    /// The form of custom objects; nothing as long as their definition is not known.
    pub shapes: Option<Arc<Shapes>>,
}

impl ObjectShape {
    /// That of a kind.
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

/// The looks of all folders.
#[derive(Debug, Default)]
pub(super) struct ShapeTable {
    /// What was said of them.
    set: RwLock<Table>,
    /// What objects themselves said, where nothing else is known.
    learned: RwLock<Table>,
}

/// The looks while objects are taken in: none changes meanwhile, or an object would slip through as it was
/// before.
pub(super) struct Held<'a> {
    set: RwLockReadGuard<'a, Table>,
    learned: &'a RwLock<Table>,
}

impl ShapeTable {
    pub(super) fn hold(&self) -> Held<'_> {
        Held {
            set: self.set.read(),
            learned: &self.learned,
        }
    }

    /// Sets that of a folder; `then` makes the objects that are there so.
    pub(super) fn set(&self, folder: &str, shape: ObjectShape, then: impl FnOnce(&ObjectShape)) {
        let mut set = self.set.write();
        then(&shape);
        set.insert(folder.into(), shape);
    }
}

impl Held<'_> {
    /// That of a folder in which this object lies.
    pub(super) fn of(&self, folder: &str, object: Option<&Value>) -> ObjectShape {
        if let Some(known) = self.set.get(folder) {
            return known.clone();
        }
        if let Some(known) = self.learned.read().get(folder) {
            return known.clone();
        }
        let text = |key: &str| object.and_then(|it| it[key].as_str()).unwrap_or_default();
        let shape = ObjectShape::of(&Gvk::parse(text("apiVersion"), text("kind")));
        if object.is_some() {
            self.learned.write().insert(folder.into(), shape.clone());
        }
        shape
    }
}
