//! Recently used protobuf encodings of cached objects, so that lists and watchers encode an object version once.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;

use super::EVENTS;

/// There are two generations. The older one is dropped when the newer one reaches this size or age.
const GENERATION_BYTES: usize = 32 << 20;
const GENERATION_AGE: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Framing {
    /// An item of a list.
    Item,
    /// A whole object in its envelope.
    Envelope,
    /// The frames of consecutive initial events of a watch.
    InitialEvents,
}

/// The key is the sum of the addresses of the objects' JSON.
type Generation = HashMap<(usize, Framing), Arc<Encoded>>;

#[derive(Debug)]
struct Encoded {
    /// The objects' JSON. Holding it keeps the addresses from being reused.
    sources: Box<[Bytes]>,
    bytes: Bytes,
}

impl Encoded {
    fn is_of(&self, sources: &[&Bytes]) -> bool {
        let own = self.sources.iter().map(|it| it.as_ptr());
        own.eq(sources.iter().map(|it| it.as_ptr()))
    }
}

/// Leads to an encoding without a look at its objects, for as long as [`Encodings`] keeps it.
#[derive(Debug, Default)]
pub(crate) struct Shortcut(Mutex<Weak<Encoded>>);

impl Shortcut {
    pub(crate) fn get(&self) -> Option<Bytes> {
        Some(self.0.lock().upgrade()?.bytes.clone())
    }
}

#[derive(Debug, Default)]
pub(crate) struct Encodings(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    new: Generation,
    old: Generation,
    /// The size of the newer generation, and when it began.
    bytes: usize,
    since: Option<Instant>,
}

impl Encodings {
    /// Returns the encoding of the objects with this cached JSON. They must be served in the version that they are
    /// cached in. Without `sources`, the encoding is not kept.
    pub(crate) fn get_or_encode<E>(
        &self,
        resource_prefix: &str,
        sources: &[&Bytes],
        framing: Framing,
        encode: impl FnOnce() -> Result<Vec<u8>, E>,
    ) -> Result<Bytes, E> {
        self.get_or_encode_for(None, resource_prefix, sources, framing, encode)
    }

    /// As [`Encodings::get_or_encode`], and points `shortcut` to the encoding.
    pub(crate) fn get_or_encode_for<E>(
        &self,
        shortcut: Option<&Shortcut>,
        resource_prefix: &str,
        sources: &[&Bytes],
        framing: Framing,
        encode: impl FnOnce() -> Result<Vec<u8>, E>,
    ) -> Result<Bytes, E> {
        let bytes_of = |encoded: &Arc<Encoded>| {
            if let Some(shortcut) = shortcut {
                *shortcut.0.lock() = Arc::downgrade(encoded);
            }
            encoded.bytes.clone()
        };
        // An Event from the store has its own address in each request, so no other would find it.
        if sources.is_empty() || resource_prefix == EVENTS {
            return encode().map(Bytes::from);
        }
        let addresses = sources.iter().map(|it| it.as_ptr().addr());
        let key = (addresses.fold(0, usize::wrapping_add), framing);
        let old = {
            let mut state = self.0.lock();
            if let Some(encoded) = state.new.get(&key).filter(|it| it.is_of(sources)) {
                return Ok(bytes_of(encoded));
            }
            state.old.remove(&key).filter(|it| it.is_of(sources))
        };
        let encoded = match old {
            Some(encoded) => encoded,
            None => Arc::new(Encoded {
                bytes: encode()?.into_boxed_slice().into(),
                sources: sources.iter().copied().cloned().collect(),
            }),
        };
        let bytes = bytes_of(&encoded);
        let mut state = self.0.lock();
        let age = state.since.get_or_insert_with(Instant::now).elapsed();
        if state.bytes > GENERATION_BYTES || age > GENERATION_AGE {
            state.old = std::mem::take(&mut state.new);
            (state.bytes, state.since) = (0, None);
        }
        state.bytes += sources.iter().map(|it| it.len()).sum::<usize>() + bytes.len();
        state.new.insert(key, encoded);
        Ok(bytes)
    }
}

#[cfg(test)]
mod tests {
    use api::schema::Gvk;
    use serde_json::json;

    use super::*;
    use crate::cache::{Entry, ObjectShape};

    #[test]
    fn events_are_not_kept() {
        let encodings = Encodings::default();
        let json = Bytes::from_static(b"{}");
        let encode = || Ok::<_, ()>(b"a".to_vec());
        let encoded = encodings.get_or_encode(EVENTS, &[&json], Framing::Item, encode);
        assert_eq!(encoded.unwrap(), "a");
        assert!(encodings.0.lock().new.is_empty());
    }

    #[test]
    fn objects_whose_addresses_have_the_same_sum_do_not_share_an_encoding() {
        let encodings = Encodings::default();
        let all = Bytes::from_static(b"abcd");
        let [a, b, c, d] = [0, 1, 2, 3].map(|it| all.slice(it..=it));
        let get = |sources: &[&Bytes], fresh: &str| {
            let encode = || Ok::<_, ()>(fresh.into());
            let encoded = encodings.get_or_encode("x", sources, Framing::InitialEvents, encode);
            encoded.unwrap()
        };
        assert_eq!(get(&[&a, &d], "ad"), "ad");
        assert_eq!(get(&[&a, &d], "again"), "ad");
        assert_eq!(get(&[&b, &c], "bc"), "bc");
    }

    #[test]
    fn a_version_is_encoded_once_until_two_generations_have_filled() {
        let shape = ObjectShape::of(&Gvk::new("", "v1", "ConfigMap"));
        let entry = |revision| Entry::new("a/b", revision, Ok(json!({"metadata": {}})), &shape);
        let encodings = Encodings::default();
        let get = |entry: &Entry, framing, fresh: &[u8]| {
            let sources = [entry.bare.as_ref().unwrap()];
            let encode = || Ok::<_, ()>(fresh.to_vec());
            let encoded = encodings.get_or_encode("configmaps", &sources, framing, encode);
            encoded.unwrap()
        };
        let first = entry(1);
        assert_eq!(get(&first, Framing::Item, b"a"), "a");
        assert_eq!(get(&first, Framing::Item, b"b"), "a");
        assert_eq!(get(&first, Framing::Envelope, b"c"), "c");
        assert_eq!(get(&first.as_of(2), Framing::Item, b"d"), "d");
        for revision in 3..6 {
            get(&entry(revision), Framing::Item, &vec![0; GENERATION_BYTES]);
        }
        assert_eq!(get(&first, Framing::Item, b"e"), "e");
    }
}
