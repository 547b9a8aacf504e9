//! Mutation fuzzing of the decoders: nearly valid input is accepted or rejected, and never panics. Accepted input must
//! round-trip. Each decoder runs briefly, or for `PINTLE_FUZZ_SECONDS`.

#![allow(clippy::unwrap_used, reason = "helpers fail a test by panicking")]

use api::apply::{self, FieldSet, Request, SameSchema};
use api::columns::{Include, Options, Printer};
use api::quantity::Quantity;
use api::schema::{Gvk, TypeId, builtin};
use api::selector::{FieldSelector, LabelSelector, Selectable, requirements};
use api::wire::{envelope, json, parse_duration, protobuf, yaml};
use api::{crd, defaults, patch};
use harness::fuzz_decoder;
use jiff::Timestamp;
use serde_json::Value;

const POD: &str = r#"{"apiVersion":"v1","kind":"Pod","metadata":{"name":"p","namespace":"n","labels":{"a":"b"},"creationTimestamp":"2026-01-02T03:04:05Z","managedFields":[{"manager":"m","operation":"Apply","apiVersion":"v1","fieldsType":"FieldsV1","fieldsV1":{"f:spec":{"f:containers":{"k:{\"name\":\"c\"}":{".":{},"f:image":{}}}}}}]},"spec":{"containers":[{"name":"c","image":"i","ports":[{"containerPort":80}],"resources":{"limits":{"cpu":"1500m","memory":"1Gi"}},"livenessProbe":{"httpGet":{"port":"http"}},"env":[{"name":"A","value":"\u00e4\ud83d\ude00"}]}],"nodeSelector":{"x":"y"},"tolerations":[{"key":"k","operator":"Exists","tolerationSeconds":300}]},"status":{"phase":"Running","startTime":null}}"#;
const DEPLOYMENT: &str = r#"{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"d"},"spec":{"replicas":3,"selector":{"matchLabels":{"a":"b"},"matchExpressions":[{"key":"k","operator":"In","values":["v"]}]},"strategy":{"rollingUpdate":{"maxSurge":"25%","maxUnavailable":1}},"template":{"metadata":{"labels":{"a":"b"}},"spec":{"containers":[{"name":"c","image":"i"}]}}}}"#;
const SECRET: &str = r#"{"apiVersion":"v1","kind":"Secret","metadata":{"name":"s"},"data":{"k":"AAEC/w=="},"stringData":{"t":"x"},"immutable":true,"type":"Opaque"}"#;
const DEFINITION: &str = r#"{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition","metadata":{"name":"things.example.com"},"spec":{"group":"example.com","names":{"plural":"things","kind":"Thing"},"scope":"Namespaced","versions":[{"name":"v1","served":true,"storage":true,"subresources":{"status":{},"scale":{"specReplicasPath":".spec.n","statusReplicasPath":".status.n"}},"additionalPrinterColumns":[{"name":"N","type":"integer","jsonPath":".spec.l[?(@.a==\"b\")].n"}],"selectableFields":[{"jsonPath":".spec.s"}],"schema":{"openAPIV3Schema":{"type":"object","properties":{"spec":{"type":"object","properties":{"n":{"type":"integer","minimum":1,"default":3},"s":{"type":"string","pattern":"^[a-z]+$","maxLength":5,"enum":["a","b"]},"l":{"type":"array","x-kubernetes-list-type":"map","x-kubernetes-list-map-keys":["a"],"items":{"type":"object","required":["a"],"properties":{"a":{"type":"string"}}}},"x":{"x-kubernetes-preserve-unknown-fields":true,"type":"object"},"i":{"x-kubernetes-int-or-string":true}}}}}}}]}}"#;

fn bytes(seeds: &[&str]) -> Vec<Vec<u8>> {
    seeds.iter().map(|seed| seed.as_bytes().to_vec()).collect()
}

fn objects() -> Vec<Vec<u8>> {
    bytes(&[POD, DEPLOYMENT, SECRET, DEFINITION])
}

/// The object's declared type, or Pod if that is unknown.
fn type_of(value: &Value) -> (Gvk, TypeId) {
    let text = |key: &str| value[key].as_str().unwrap_or_default();
    let kind = Gvk::parse(text("apiVersion"), text("kind"));
    match builtin().kind(&kind) {
        Some(id) => (kind, id),
        None => {
            let pod = Gvk::new("", "v1", "Pod");
            let id = builtin().kind(&pod).unwrap();
            (pod, id)
        }
    }
}

/// Checks that a canonical tree round-trips through each encoding, also after defaulting.
fn holds(id: TypeId, tree: &Value) {
    let text = serde_json::to_vec(tree).unwrap();
    assert_eq!(json::read(builtin(), id, &text).unwrap().value, *tree);
    let sealed = protobuf::write(builtin(), id, tree).unwrap();
    // In protobuf the kind is in the envelope, not in the message.
    let mut bare = tree.clone();
    if let Some(fields) = bare.as_object_mut() {
        fields.retain(|name, _| name != "apiVersion" && name != "kind");
    }
    assert_eq!(protobuf::read(builtin(), id, &sealed).unwrap(), bare);
    let lines = yaml::write(tree);
    let again = yaml::read(builtin(), id, lines.as_bytes());
    assert_eq!(again.unwrap().value, *tree, "{lines}");
    let mut full = tree.clone();
    defaults::apply(id, &mut full);
    api::wire::normalize(builtin(), id, &mut full).unwrap();
}

#[test]
fn json_is_read_or_rejected() {
    fuzz_decoder(&objects(), |bytes| {
        let _ = json::kind(bytes);
        let Ok(any) = json::read_any(bytes) else {
            return;
        };
        let (_, id) = type_of(&any.value);
        if let Ok(read) = json::read(builtin(), id, bytes) {
            holds(id, &read.value);
        }
    });
}

#[test]
fn yaml_is_read_or_rejected() {
    let mut seeds = bytes(&[
        "a: &x [1, 0x1F, 0o7, 1_000, .inf, 2026-01-02, yes, ~]\nb: *x\n<<: {c: d}\n",
        "? {a: b}\n: |\n  text\n  more\n--- \n- 'it''s'\n- \"\\u00e4\\x41\"\n...\n",
        "!!binary aGk=\n",
        "%YAML 1.1\n---\nkey: >-\n  folded\n",
    ]);
    for object in objects() {
        let value: Value = serde_json::from_slice(&object).unwrap();
        seeds.push(yaml::write(&value).into_bytes());
    }
    fuzz_decoder(&seeds, |bytes| {
        let _ = yaml::to_json(bytes);
        let Ok(any) = yaml::read_any(bytes) else {
            return;
        };
        let lines = yaml::write(&any.value);
        let again = yaml::read_any(lines.as_bytes());
        assert_eq!(again.unwrap().value, any.value, "{lines}");
        let (_, id) = type_of(&any.value);
        if let Ok(read) = yaml::read(builtin(), id, bytes) {
            holds(id, &read.value);
        }
    });
}

#[test]
fn protobuf_is_read_or_rejected() {
    let mut seeds = Vec::new();
    for object in objects() {
        let value: Value = serde_json::from_slice(&object).unwrap();
        let (_, id) = type_of(&value);
        let tree = json::read(builtin(), id, &object).unwrap().value;
        let mut sealed = tree.clone();
        for key in ["apiVersion", "kind"] {
            sealed[key] = value[key].clone();
        }
        seeds.push(envelope::write(builtin(), id, &sealed).unwrap());
    }
    fuzz_decoder(&seeds, |bytes| {
        let _ = envelope::split(bytes);
        if let Ok(mut tree) = envelope::read(builtin(), bytes) {
            let (_, id) = type_of(&tree);
            api::wire::normalize(builtin(), id, &mut tree).unwrap();
            holds(id, &tree);
        }
    });
}

#[test]
fn patches_are_applied_or_rejected() {
    let base: Value = serde_json::from_str(POD).unwrap();
    let (_, id) = type_of(&base);
    let base = json::read(builtin(), id, POD.as_bytes()).unwrap().value;
    let seeds = bytes(&[
        r#"[{"op":"add","path":"/spec/containers/-","value":{"name":"b"}},{"op":"test","path":"/spec/containers/0/name","value":"c"},{"op":"move","from":"/metadata/labels/a","path":"/metadata/labels/b~1c~0"},{"op":"copy","from":"/spec","path":"/x"},{"op":"remove","path":"/spec/nodeSelector"}]"#,
        r#"[{"op":"copy","from":"","path":"/a"},{"op":"copy","from":"","path":"/b"},{"op":"replace","path":"","value":{}}]"#,
        r#"{"metadata":{"labels":{"a":null,"c":"d"}},"spec":{"containers":[{"name":"c","image":"x"}]}}"#,
        r#"{"spec":{"$setElementOrder/containers":[{"name":"b"},{"name":"c"}],"containers":[{"name":"b","image":"y"},{"$patch":"delete","name":"c"}],"nodeSelector":{"$patch":"replace","z":"1"},"$retainKeys":["containers"],"$deleteFromPrimitiveList/x":["a"]}}"#,
    ]);
    fuzz_decoder(&seeds, |bytes| {
        let _ = patch::json::apply(&base, bytes);
        let Ok(tree) = json::read_any(bytes) else {
            return;
        };
        let _ = patch::merge::apply(base.clone(), tree.value.clone());
        let _ = patch::strategic::apply(builtin(), id, &base, &tree.value);
    });
}

#[test]
fn applies_and_updates_keep_owners_or_are_rejected() {
    let live: Value = serde_json::from_str(POD).unwrap();
    let (_, id) = type_of(&live);
    let live = json::read(builtin(), id, POD.as_bytes()).unwrap().value;
    let reset = FieldSet::default();
    let versions = SameSchema {
        id,
        served: &["v1"],
    };
    fuzz_decoder(&bytes(&[POD]), |bytes| {
        let Ok(read) = json::read(builtin(), id, bytes) else {
            return;
        };
        let request = Request {
            schema: builtin(),
            id,
            api_version: "v1",
            kind: "Pod",
            subresource: "",
            manager: "kubectl",
            now: "2026-01-02T03:04:05Z",
            reset: &reset,
            versions: &versions,
            custom: false,
        };
        for force in [false, true] {
            let _ = apply::apply(&request, Some(&live), &read.value, force);
            let _ = apply::apply(&request, None, &read.value, force);
            let _ = apply::apply(&request, Some(&read.value), &live, force);
        }
        let _ = apply::update(&request, &live, read.value.clone());
        let _ = apply::update(&request, &read.value, live.clone());
        if let Some(entries) = read.value["metadata"]["managedFields"].as_array() {
            let _ = apply::validate_managed_fields(entries);
        }
    });
}

#[test]
fn selectors_are_read_or_rejected() {
    let pods = Selectable::builtin("", "Pod");
    let seeds = bytes(&[
        "a=b,c!=d,e in (f,g),h notin (i),!j,k,l>1,m<2",
        "example.com/a == b",
        r"metadata.name=a,spec.nodeName!=b\,c\=d,status.phase==Running",
    ]);
    fuzz_decoder(&seeds, |bytes| {
        let Ok(text) = std::str::from_utf8(bytes) else {
            return;
        };
        if let Ok(selector) = LabelSelector::parse(text) {
            let printed = selector.to_string();
            assert_eq!(LabelSelector::parse(&printed).unwrap().to_string(), printed);
            let _ = selector.matches(|key| (key == "a").then_some("b"));
        }
        if let Ok(selector) = FieldSelector::parse(text, &pods) {
            // Terms are ordered by their text, which changes when `==` is printed as `=`.
            let [mut read, mut again] =
                [text, &selector.to_string()].map(|it| requirements(it).unwrap());
            read.sort();
            again.sort();
            assert_eq!(again, read);
        }
        let _ = requirements(text);
    });
}

#[test]
fn quantities_and_durations_are_read_or_rejected() {
    let seeds = bytes(&[
        "1500m",
        "1Gi",
        "12e6",
        "-0.5Ki",
        "1E",
        "9223372036854775807",
        "1h30m2.5s",
        "-1.5us",
        "+.5n",
    ]);
    fuzz_decoder(&seeds, |bytes| {
        let Ok(text) = std::str::from_utf8(bytes) else {
            return;
        };
        let _ = parse_duration(text);
        if let Ok(quantity) = Quantity::parse(text) {
            // The output must parse, but need not be stable: as in Go, `62.5Ki` prints as `64000`, and that as `64k`.
            Quantity::parse(&quantity.to_string()).unwrap();
            let _ = (quantity.value(), quantity.milli_value(), quantity.as_i64());
        }
    });
}

#[test]
fn tables_print_any_object() {
    fuzz_decoder(&objects(), |bytes| {
        let Ok(any) = json::read_any(bytes) else {
            return;
        };
        let (kind, id) = type_of(&any.value);
        if let Ok(read) = json::read(builtin(), id, bytes) {
            let options = Options {
                include: Include::Object,
                headers: true,
                beta: false,
                list: true,
                now: Timestamp::UNIX_EPOCH,
            };
            let printer = Printer::builtin(&kind.group, &kind.kind);
            let _ = printer.table(&[read.value], &Value::Null, options);
        }
    });
}

#[test]
fn crds_are_usable_or_rejected() {
    let object: Value = serde_json::from_str(
        r#"{"apiVersion":"example.com/v1","kind":"Thing","metadata":{"name":"t"},"spec":{"n":1,"s":"a","l":[{"a":"b","n":1},{"a":"b"}],"x":{"y":[null]},"i":"1"}}"#,
    )
    .unwrap();
    let definition = Gvk::new("apiextensions.k8s.io", "v1", "CustomResourceDefinition");
    let id = builtin().kind(&definition).unwrap();
    fuzz_decoder(&bytes(&[DEFINITION]), |bytes| {
        let Ok(read) = json::read(builtin(), id, bytes) else {
            return;
        };
        let mut definition = read.value;
        crd::default_definition(&mut definition);
        let faults = crd::validate_definition(&definition, None);
        let _ = crd::conditions(&definition, &[], "2026-01-02T03:04:05Z");
        for version in definition["spec"]["versions"]
            .as_array()
            .into_iter()
            .flatten()
        {
            let _ = crd::selectable(&definition);
            let (printer, _) = crd::columns(version);
            let _ = printer.columns();
            let name = version["name"].as_str().unwrap_or_default();
            let _ = crd::Validator::of_version(&definition, name).map(|it| it.validate(&object));
            let Ok((schema, id)) = crd::schema(&definition, name) else {
                continue;
            };
            // Invalid CRDs are never served.
            if faults.is_empty() {
                let text = serde_json::to_vec(&object).unwrap();
                if let Ok(mut read) = json::read(&schema, id, &text) {
                    crd::defaults(&schema, id, &mut read.value).unwrap();
                    let _ = crd::duplicates(&schema, id, &read.value);
                }
            }
        }
    });
}
