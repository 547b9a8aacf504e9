//! Interning of decoded JSON values: objects with the same text for a field share one value, which is decoded once.

use std::any::{Any, TypeId};
use std::borrow::Borrow;
use std::convert::Infallible;
use std::fmt::{self, Debug};
use std::hash::BuildHasher as _;
use std::ops::Deref;
use std::sync::{Arc, Weak};

use foldhash::HashMap;
use parking_lot::Mutex;
use reconcile::decode;
use serde::de::DeserializeOwned;
use serde_json::Value;
use serde_json::value::RawValue;

/// Finds the values that are in use by their JSON text. It keeps none of them alive.
#[derive(Debug, Default)]
pub(crate) struct Interner(Mutex<Table>);

#[derive(Debug, Default)]
struct Table {
    /// By a hash of type and text. A collision only costs the sharing.
    entries: HashMap<u64, Weak<dyn Any + Send + Sync>>,
    /// The size at which the entries of dropped values are removed.
    limit: usize,
}

/// A shared value. Two are equal if their JSON texts are.
pub(crate) struct Interned<T>(Arc<Entry<T>>);

struct Entry<T> {
    json: Box<str>,
    value: T,
}

impl Interner {
    /// The value of a field; the default if it is absent.
    pub(crate) fn get<T>(&self, field: Option<&RawValue>) -> serde_json::Result<Interned<T>>
    where
        T: DeserializeOwned + Default + Send + Sync + 'static,
    {
        match field.map(RawValue::get) {
            Some(json) => self.get_or_insert(json, || decode::object(json)),
            None => self.get_or_insert("", || Ok(T::default())),
        }
    }

    /// The shared copy of a tree.
    pub(crate) fn share(&self, value: Value) -> Interned<Value> {
        let Ok(shared) = self.get_or_insert(&value.to_string(), || Ok::<_, Infallible>(value));
        shared
    }

    /// The shared copy of a text that is not decoded, with a value that starts as the default.
    pub(crate) fn text<T: Default + Send + Sync + 'static>(&self, json: &str) -> Interned<T> {
        let Ok(shared) = self.get_or_insert(json, || Ok::<_, Infallible>(T::default()));
        shared
    }

    /// The shared value for a text that identifies it. `value` must not use the interner.
    pub(crate) fn get_or_insert<T: Send + Sync + 'static, E>(
        &self,
        json: &str,
        value: impl FnOnce() -> Result<T, E>,
    ) -> Result<Interned<T>, E> {
        let mut table = self.0.lock();
        let hash = table.entries.hasher().hash_one((TypeId::of::<T>(), json));
        let known = table.entries.get(&hash).and_then(Weak::upgrade);
        let known = known.and_then(|it| it.downcast::<Entry<T>>().ok());
        if let Some(known) = known.filter(|it| *it.json == *json) {
            return Ok(Interned(known));
        }

        let entry = Arc::new(Entry {
            json: json.into(),
            value: value()?,
        });
        table.insert(hash, Arc::<Entry<T>>::downgrade(&entry));
        Ok(Interned(entry))
    }
}

impl Table {
    fn insert(&mut self, hash: u64, entry: Weak<dyn Any + Send + Sync>) {
        if self.entries.len() >= self.limit {
            self.entries.retain(|_, it| it.strong_count() > 0);
            self.limit = 2 * self.entries.len() + 64;
        }
        self.entries.insert(hash, entry);
    }
}

impl<T> Interned<T> {
    pub(crate) fn json(&self) -> &str {
        &self.0.json
    }
}

impl<T> Deref for Interned<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0.value
    }
}

impl<T> Borrow<T> for Interned<T> {
    fn borrow(&self) -> &T {
        self
    }
}

impl<T> Clone for Interned<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<T> PartialEq for Interned<T> {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || self.0.json == other.0.json
    }
}

impl<T: Debug> Debug for Interned<T> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.value.fmt(out)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::value::to_raw_value;

    use super::*;

    #[test]
    fn values_in_use_are_shared_and_others_are_removed() {
        let interner = Interner::default();
        let get = |number: u32| {
            interner
                .get::<u32>(Some(&to_raw_value(&number).unwrap()))
                .unwrap()
        };
        let kept = get(7);
        for number in 0..1000 {
            assert_eq!(*get(number), number);
        }
        assert!(Arc::ptr_eq(&kept.0, &get(7).0));
        assert!(interner.0.lock().entries.len() < 100);
    }
}
