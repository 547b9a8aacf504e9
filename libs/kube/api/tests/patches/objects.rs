//! Random objects of every built-in kind, filled by Kubernetes' fuzzers and written by Kubernetes' codecs.

use std::collections::BTreeSet;

use api::schema::{Gvk, builtin};
use api::wire::{envelope, json};
use base64::Engine as _;
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;

use crate::{differences, none_differ, program};

/// Kinds with fields that hold any JSON.
const HOLD_JSON: [&str; 4] = [
    "ControllerRevision",
    "DeviceClass",
    "ResourceClaim",
    "ResourceClaimTemplate",
];

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Case {
    api_version: String,
    kind: String,
    json: Box<RawValue>,
    protobuf: String,
}

/// Compares Pintle's encodings of an object with Kubernetes'.
fn compare(case: &Case) -> Result<(), String> {
    let schema = builtin();
    let kind = Gvk::parse(&case.api_version, &case.kind);
    let id = schema.kind(&kind).ok_or("no such kind")?;
    let binary = base64::engine::general_purpose::STANDARD
        .decode(&case.protobuf)
        .map_err(|error| error.to_string())?;
    let text = case.json.get().as_bytes();
    let read = json::read(schema, id, text).map_err(|error| error.to_string())?;
    if !read.problems.is_empty() {
        return Err(format!("JSON has problems: {:?}", read.problems));
    }
    let ours = envelope::write(schema, id, &read.value).map_err(|error| error.to_string())?;
    let expected: Value = serde_json::from_slice(text).map_err(|error| error.to_string())?;
    let mut found = Vec::new();
    for (whose, written) in [("upstream's", &binary), ("our", &ours)] {
        let back = envelope::read(schema, written).map_err(|error| error.to_string())?;
        differences(&back, &expected, &format!("{whose} protobuf: "), &mut found);
    }
    // JSON within protobuf is text, whose fields we keep in an order of our own.
    let holds_json = HOLD_JSON.contains(&&*case.kind);
    if found.is_empty() && ours != binary && !holds_json {
        let at = ours.iter().zip(&binary).position(|(a, b)| a != b);
        found.push(format!(
            "protobuf differs at {at:?}: {ours:02x?}\n{binary:02x?}"
        ));
    }
    match found.is_empty() {
        true => Ok(()),
        false => Err(found.join("\n")),
    }
}

mod long {
    use super::*;

    #[test]
    fn objects_of_every_kind_are_the_same_in_both_encodings() {
        let cases: Vec<Case> = program::cases("objects", 20);
        let kinds: BTreeSet<(&str, &str)> = cases
            .iter()
            .map(|case| (&*case.api_version, &*case.kind))
            .collect();
        assert!(kinds.len() >= 70, "only {} kinds", kinds.len());
        let describe = |case: &Case| {
            let reason = compare(case).err()?;
            Some(format!(
                "{} {}: {reason}\n{}",
                case.api_version, case.kind, case.json
            ))
        };
        let found: Vec<String> = cases.iter().filter_map(describe).collect();
        none_differ(&found, cases.len());
    }
}
