//! An ordered map by namespace and name, whose tree is compiled once for all value types.
//!
//! A `BTreeMap` costs about 200 functions for each type of value, and there are some 80 kinds of caches.

use std::collections::BTreeMap;
use std::collections::btree_map::{Entry, Range};
use std::fmt;

use slab::Slab;

use crate::key::Key;

/// Values ordered by the namespace and name of their objects.
pub struct KeyMap<V> {
    positions: Positions,
    values: Slab<V>,
}

impl<V> Default for KeyMap<V> {
    fn default() -> Self {
        Self {
            positions: Positions::default(),
            values: Slab::new(),
        }
    }
}

impl<V: fmt::Debug> fmt::Debug for KeyMap<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

impl<V> KeyMap<V> {
    /// The number of values.
    #[must_use]
    pub fn len(&self) -> usize {
        self.values.len()
    }

    /// Whether there is no value.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    /// The value of a key.
    #[must_use]
    pub fn get(&self, key: &Key) -> Option<&V> {
        self.values.get(self.positions.get(key)?)
    }

    /// The position of a key's value, which is stable until the key is removed.
    pub(crate) fn position(&self, key: &Key) -> Option<usize> {
        self.positions.get(key)
    }

    /// The position that the next new key gets.
    pub(crate) fn next_position(&self) -> usize {
        self.values.vacant_key()
    }

    pub(crate) fn at(&self, position: usize) -> Option<&V> {
        self.values.get(position)
    }

    /// The position and the value of a key.
    pub(crate) fn get_mut(&mut self, key: &Key) -> Option<(usize, &mut V)> {
        let position = self.position(key)?;
        Some((position, &mut self.values[position]))
    }

    /// Sets the value of a key, and returns the previous one.
    pub fn insert(&mut self, key: Key, value: V) -> Option<V> {
        match self.positions.get_or_insert(key, self.values.vacant_key()) {
            Some(position) => Some(std::mem::replace(&mut self.values[position], value)),
            None => {
                self.values.insert(value);
                None
            }
        }
    }

    /// Removes a key, and returns its value.
    pub fn remove(&mut self, key: &Key) -> Option<V> {
        self.values.try_remove(self.positions.remove(key)?)
    }

    /// All keys, in order.
    pub fn keys(&self) -> impl Iterator<Item = &Key> {
        self.positions.keys()
    }

    /// All entries, in order.
    pub fn iter(&self) -> impl Iterator<Item = (&Key, &V)> {
        self.entries(None)
    }

    /// The entries of a namespace, by name.
    pub fn within(&self, namespace: &str) -> impl Iterator<Item = (&Key, &V)> {
        self.entries(Some(namespace))
    }

    fn entries(&self, namespace: Option<&str>) -> impl Iterator<Item = (&Key, &V)> {
        let positions = self.positions.range(namespace);
        positions.map(|(key, position)| (key, &self.values[*position]))
    }
}

/// Where each key's value is.
#[derive(Default)]
struct Positions(BTreeMap<Key, usize>);

impl Positions {
    fn get(&self, key: &Key) -> Option<usize> {
        self.0.get(key).copied()
    }

    /// Returns the position of a known key. A new key gets `vacant`.
    fn get_or_insert(&mut self, key: Key, vacant: usize) -> Option<usize> {
        match self.0.entry(key) {
            Entry::Occupied(entry) => Some(*entry.get()),
            Entry::Vacant(entry) => {
                entry.insert(vacant);
                None
            }
        }
    }

    fn remove(&mut self, key: &Key) -> Option<usize> {
        self.0.remove(key)
    }

    fn keys(&self) -> impl Iterator<Item = &Key> {
        self.0.keys()
    }

    fn range(&self, namespace: Option<&str>) -> Range<'_, Key, usize> {
        let first_of = |namespace| Key {
            namespace,
            name: String::new(),
        };
        match namespace {
            // Nothing sorts between a string and the same string with a NUL appended.
            Some(it) => (self.0).range(first_of(it.to_owned())..first_of(format!("{it}\0"))),
            None => self.0.range(..),
        }
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::{Rng as _, SeedableRng as _};

    use super::*;

    #[test]
    fn behaves_like_a_btree_map() {
        let namespaces = ["", "a", "a-b", "b"];
        let mut random = StdRng::seed_from_u64(1);
        let (mut map, mut model) = (KeyMap::default(), BTreeMap::new());
        for value in 0..1000 {
            let key = Key {
                namespace: namespaces[random.random_range(0..namespaces.len())].to_owned(),
                name: random.random_range(0..5).to_string(),
            };
            if random.random_bool(0.6) {
                let replaced = map.insert(key.clone(), value);
                assert_eq!(replaced, model.insert(key.clone(), value));
            } else {
                assert_eq!(map.remove(&key), model.remove(&key));
            }
            assert_eq!((map.get(&key), map.len()), (model.get(&key), model.len()));
            assert!(map.iter().eq(&model) && map.keys().eq(model.keys()));
            let neighbors = model.iter().filter(|it| it.0.namespace == key.namespace);
            assert!(map.within(&key.namespace).eq(neighbors));
        }
    }
}
