//! Recently used protobuf encodings of cached objects, so that lists and watchers encode an object version once.

use std::collections::HashMap;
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
}

/// The key is the address of the object's JSON. The value holds that JSON, so the address is not reused.
type Generation = HashMap<(usize, Framing), (Bytes, Bytes)>;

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
    /// Returns the encoding of the object with this cached JSON. It must be served in the version that it is cached in.
    pub(crate) fn get_or_encode<E>(
        &self,
        resource_prefix: &str,
        json: Option<&Bytes>,
        framing: Framing,
        encode: impl FnOnce() -> Result<Vec<u8>, E>,
    ) -> Result<Bytes, E> {
        // An Event from the store has its own address in each request, so no other would find it.
        let Some(json) = json.filter(|_| resource_prefix != EVENTS) else {
            return encode().map(Bytes::from);
        };
        let key = (json.as_ptr().addr(), framing);
        let old = {
            let mut state = self.0.lock();
            if let Some((_, encoded)) = state.new.get(&key) {
                return Ok(encoded.clone());
            }
            state.old.remove(&key)
        };
        let encoded = match old {
            Some((_, encoded)) => encoded,
            None => encode()?.into_boxed_slice().into(),
        };
        let mut state = self.0.lock();
        let age = state.since.get_or_insert_with(Instant::now).elapsed();
        if state.bytes > GENERATION_BYTES || age > GENERATION_AGE {
            state.old = std::mem::take(&mut state.new);
            (state.bytes, state.since) = (0, None);
        }
        state.bytes += json.len() + encoded.len();
        state.new.insert(key, (json.clone(), encoded.clone()));
        Ok(encoded)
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
        let encoded = encodings.get_or_encode(EVENTS, Some(&json), Framing::Item, encode);
        assert_eq!(encoded.unwrap(), "a");
        assert!(encodings.0.lock().new.is_empty());
    }

    #[test]
    fn a_version_is_encoded_once_until_two_generations_have_filled() {
        let shape = ObjectShape::of(&Gvk::new("", "v1", "ConfigMap"));
        let entry = |revision| Entry::new("a/b", revision, Ok(json!({"metadata": {}})), &shape);
        let encodings = Encodings::default();
        let get = |entry: &Entry, framing, fresh: &[u8]| {
            let encoded =
                encodings.get_or_encode("configmaps", entry.bare.as_ref().ok(), framing, || {
                    Ok::<_, ()>(fresh.to_vec())
                });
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
