//! An index of a bucket's keys by one field, so that listing a node's pods does not scan all pods.

use std::collections::{HashMap, HashSet};

use crate::cache::{Entry, Object};

#[derive(Debug)]
pub(super) struct FieldIndex {
    /// The field's position in [`Entry::fields`].
    pub(super) position: usize,
    by_value: HashMap<Box<str>, HashSet<Box<str>>>,
    /// The keys of objects that cannot be decoded, which may have any value.
    unknown: HashSet<Box<str>>,
}

impl FieldIndex {
    pub(super) fn new<'a>(position: usize, objects: impl Iterator<Item = &'a Object>) -> Self {
        let mut index = Self {
            position,
            by_value: HashMap::new(),
            unknown: HashSet::new(),
        };
        objects.for_each(|it| index.insert(it.key(), it.field(position)));
        index
    }

    /// Records a change of one object.
    pub(super) fn update(&mut self, old: Option<&Entry>, new: Option<&Entry>) {
        let position = self.position;
        if old.map(|it| it.fields.get(position)) == new.map(|it| it.fields.get(position)) {
            return;
        }
        if let Some(old) = old {
            self.unknown.remove(&old.key);
            if let Some(value) = old.fields.get(position)
                && let Some(keys) = self.by_value.get_mut(value)
                && keys.remove(&old.key)
                && keys.is_empty()
            {
                self.by_value.remove(value);
            }
        }
        if let Some(new) = new {
            self.insert(&new.key, new.fields.get(position).map(|it| &**it));
        }
    }

    fn insert(&mut self, key: &str, value: Option<&str>) {
        let keys = match value {
            Some(value) => self.by_value.entry(value.into()).or_default(),
            None => &mut self.unknown,
        };
        keys.insert(key.into());
    }

    /// The keys of the objects that may have this value.
    pub(super) fn keys(&self, value: &str) -> impl Iterator<Item = &str> {
        let known = self.by_value.get(value).into_iter().flatten();
        known.chain(&self.unknown).map(|key| &**key)
    }
}
