//! Custom resources, which are served pruned and defaulted by their CRD's current schema. That loses information, so
//! the stored form is kept for the next schema wherever the two differ.

use std::sync::Arc;

use serde_json::Value;

use super::Object;
use crate::cache::{Decompressor, Entry, ObjectShape};

/// A custom resource that its schema changes.
#[derive(Debug)]
pub(crate) struct Shaped {
    pub(super) served: Arc<Entry>,
    stored: Arc<Entry>,
}

impl Object {
    /// Builds an object from its stored form.
    pub(in crate::cache) fn shaped(
        key: &str,
        revision: i64,
        stored: Value,
        shape: &ObjectShape,
    ) -> Self {
        let mut served = stored.clone();
        if let Some(shapes) = &shape.shapes {
            shapes.shape(&mut served);
        }
        let verbatim = ObjectShape {
            shapes: None,
            ..shape.clone()
        };
        let entry = |tree| Arc::new(Entry::new(key, revision, Ok(tree), &verbatim));
        if served == stored {
            return Self::Plain(entry(served));
        }
        Self::Shaped(Arc::new(Shaped {
            served: entry(served),
            stored: entry(stored),
        }))
    }

    /// Rebuilds the object from its stored form, for another shape of its resource.
    pub(in crate::cache) fn with_shape(&self, shape: &ObjectShape) -> Self {
        let stored = match self {
            Self::Shaped(shaped) => shaped.stored.clone(),
            other => other.entry(&mut Decompressor::default()),
        };
        let Ok(mut tree) = stored.tree() else {
            return self.clone();
        };
        tree["apiVersion"] = (*stored.version).into();
        Self::shaped(&stored.key, stored.revision, tree, shape)
    }
}
