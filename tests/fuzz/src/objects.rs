//! API objects for the YAML and protobuf targets: the samples, and the round trips that a decoded object must survive.

use std::fs;

use api::schema::{Gvk, TypeId, builtin};
use api::wire::{json, protobuf, yaml};
use serde_json::Value;

const SAMPLES: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../interop/go/validation/objects"
);
const DEFINITIONS: &str = include_str!("../../apidiff/objects/fixtures.yaml");

/// Objects of most built-in kinds, with their types.
pub(crate) fn samples() -> Vec<(TypeId, Value)> {
    let mut files = vec![DEFINITIONS.to_owned()];
    for entry in fs::read_dir(SAMPLES).expect("the samples exist") {
        let text = entry.and_then(|entry| fs::read_to_string(entry.path()));
        files.push(text.expect("the samples are readable"));
    }
    files.sort();
    let objects = files.iter().flat_map(|file| {
        let list = yaml::read_any(file.as_bytes())
            .expect("the samples are YAML")
            .value;
        list.as_array()
            .expect("a file of samples is a list")
            .clone()
    });
    objects
        .filter_map(|object| Some((type_of(&object)?, object)))
        .collect()
}

/// The built-in type that an object names.
pub(crate) fn type_of(object: &Value) -> Option<TypeId> {
    let (version, kind) = (object["apiVersion"].as_str()?, object["kind"].as_str()?);
    builtin().kind(&Gvk::parse(version, kind))
}

/// An object that was accepted must stay readable once it is stored or sent, in JSON and in protobuf.
pub(crate) fn assert_readable(id: TypeId, object: &Value) {
    let text = object.to_string();
    if let Err(error) = json::read(builtin(), id, text.as_bytes()) {
        panic!("failed to read an accepted object as JSON: {error}: {text}");
    }
    let message = protobuf::write(builtin(), id, object)
        .unwrap_or_else(|error| panic!("failed to encode an accepted object: {error}: {text}"));
    if let Err(error) = protobuf::read(builtin(), id, &message) {
        panic!("failed to read an accepted object as protobuf: {error}: {text}");
    }
}
