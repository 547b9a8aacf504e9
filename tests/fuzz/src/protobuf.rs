//! Kubernetes' protobuf: request bodies, watch frames, and messages of every built-in type.
//!
//! An input is two bytes that select a type, and a message. Without an envelope, whose lengths would have to match, most
//! mutations reach the message's decoder. The same bytes are also read as an envelope and as a watch frame.

use std::sync::LazyLock;

use api::schema::{TypeId, builtin};
use api::wire::{envelope, json, protobuf};
use serde_json::Value;

use crate::{Target, objects};

pub(crate) const TARGET: Target = Target { seeds, run };

static TYPES: LazyLock<Vec<TypeId>> = LazyLock::new(|| {
    let kinds = builtin().types().filter(|(_, it)| !it.kinds.is_empty());
    kinds.map(|(id, _)| id).collect()
});

fn seeds() -> Vec<Vec<u8>> {
    let seeds_of = |(id, object): (TypeId, Value)| {
        let object = json::read(builtin(), id, object.to_string().as_bytes())
            .ok()?
            .value;
        let selector = u16::try_from(TYPES.iter().position(|it| *it == id)?).ok()?;
        let message = protobuf::write(builtin(), id, &object).ok()?;
        let body = envelope::write(builtin(), id, &object).ok()?;
        let frame = envelope::watch_frame("ADDED", &body);
        Some([message, body, frame].map(|bytes| [&selector.to_be_bytes()[..], &bytes].concat()))
    };
    let seeds: Vec<_> = objects::samples()
        .into_iter()
        .filter_map(seeds_of)
        .flatten()
        .collect();
    assert!(!seeds.is_empty(), "no sample object can be encoded");
    seeds
}

fn run(input: &[u8]) {
    let Some((selector, bytes)) = input.split_first_chunk() else {
        return;
    };
    if let Ok(Some((_, length))) = envelope::watch_event(bytes, 1 << 20) {
        assert!(length <= bytes.len(), "a frame is longer than its input");
    }
    if let Ok(object) = envelope::read(builtin(), bytes)
        && let Some(id) = objects::type_of(&object)
    {
        objects::assert_readable(id, &object);
    }
    let id = TYPES[usize::from(u16::from_be_bytes(*selector)) % TYPES.len()];
    if let Ok(object) = protobuf::read(builtin(), id, bytes) {
        objects::assert_readable(id, &object);
    }
}
