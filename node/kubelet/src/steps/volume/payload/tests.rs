#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::sync::Arc;

use serde_json::{Value, json};

use super::{Budget, Error, Payload, Sources, payload};
use crate::base::references::Values;
use crate::rules::plan::tests::pod;
use crate::state::tokens::Tokens;

fn build(volume: Value) -> Result<Payload, Error> {
    let pod =
        pod(json!({ "containers": [{ "name": "a" }], "securityContext": { "runAsUser": 7 } }));
    let map = json!({ "data": { "one": "1", "two": "2" }, "binaryData": { "raw": "/w==" } });
    let values = Values {
        config_maps: [(
            "c".to_owned(),
            Some(Arc::new(serde_json::from_value(map).unwrap())),
        )]
        .into(),
        ..Values::default()
    };
    let sources = Sources {
        pod: &pod,
        values: &values,
        tokens: &Tokens::default(),
        ips: &[],
        host_ips: &[],
        allocatable: &Default::default(),
    };
    let volume = serde_json::from_value(volume).unwrap();
    payload(&volume, &sources, &mut Budget::for_files()).map(Option::unwrap)
}

/// Paths, modes and contents.
fn render(files: &Payload) -> Vec<String> {
    let show = |(path, file): (&String, &super::File)| {
        format!(
            "{path} {:o} {}",
            file.mode,
            String::from_utf8_lossy(&file.data)
        )
    };
    files.iter().map(show).collect()
}

#[test]
fn items_select_keys() {
    let all = build(json!({ "name": "v", "configMap": { "name": "c" } })).unwrap();
    assert_eq!(render(&all), ["one 644 1", "raw 644 \u{fffd}", "two 644 2"]);
    let items =
        json!([{ "key": "one", "path": "deep/er", "mode": 0o400 }, { "key": "two", "path": "t" }]);
    let source = json!({ "name": "c", "items": items, "defaultMode": 0o440 });
    let some = build(json!({ "name": "v", "configMap": source })).unwrap();
    assert_eq!(render(&some), ["deep/er 400 1", "t 440 2"]);
}

#[test]
fn a_missing_source_fails_unless_optional() {
    let missing = |optional: bool| json!({ "name": "v", "secret": { "secretName": "none", "optional": optional } });
    assert_eq!(build(missing(true)).unwrap(), Payload::new());
    assert_eq!(
        build(missing(false)).unwrap_err().to_string(),
        "secret \"none\" not found"
    );
    let items = json!([{ "key": "none", "path": "p" }]);
    let source = json!({ "name": "v", "configMap": { "name": "c", "items": items } });
    let text = "configmap references non-existent config key: none";
    assert_eq!(build(source).unwrap_err().to_string(), text);
}

#[test]
fn projected_sources_are_merged() {
    let field = json!({ "path": "name", "fieldRef": { "fieldPath": "metadata.name" } });
    let sources = json!([
        { "configMap": { "name": "c", "items": [{ "key": "one", "path": "one" }] } },
        { "downwardAPI": { "items": [field] } },
    ]);
    let files =
        build(json!({ "name": "v", "projected": { "sources": sources, "defaultMode": 0o600 } }));
    assert_eq!(render(&files.unwrap()), ["name 600 web", "one 600 1"]);
}

#[test]
fn a_key_cannot_be_repeated_without_limit() {
    let volume = |count: usize| {
        let items = (0..count).map(|it| json!({"key": "one", "path": it.to_string()}));
        json!({"name": "v", "configMap": {"name": "c", "items": items.collect::<Value>()}})
    };
    assert_eq!(build(volume(16_384)).unwrap().len(), 16_384);
    let error = build(volume(16_385)).unwrap_err().to_string();
    assert!(error.ends_with("exceed the limit of 64 MiB"), "{error}");
}
