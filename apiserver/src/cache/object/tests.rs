use api::columns::{Include, Options, Printer};
use api::schema::Gvk;
use api::wire::envelope;
use rand::SeedableRng as _;
use rand::distr::{Alphanumeric, SampleString as _};
use rand::rngs::StdRng;
use serde_json::{Value, json};

use super::*;
use crate::cache::{Bucket, ObjectShape, set_revision};
use crate::storage::encoding::seal;

/// A replica of a workload. Each workload has an environment of its own, which is incompressible.
fn pod(workload: u64, replica: u64) -> Value {
    let text = |seed| Alphanumeric.sample_string(&mut StdRng::seed_from_u64(seed), 32);
    let variable =
        |it| json!({"name": format!("SETTING_{it}"), "value": text(workload * 100 + it)});
    let id = text(!(workload * 100 + replica));
    json!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {
            "name": id, "namespace": "n", "uid": id, "creationTimestamp": "2020-01-01T00:00:00Z",
            "labels": {"app": text(workload), "empty": "", "z": "ü"},
            "ownerReferences": [{"uid": text(workload)}],
        },
        "spec": {"nodeName": format!("n{replica}"), "containers": [{"name": "a", "env": Vec::from_iter((0..60).map(variable))}]},
        "status": {"phase": "Running"},
    })
}

fn cached(pod: &Value, revision: i64) -> Object {
    let shape = ObjectShape::of(&Gvk::new("", "v1", "Pod"));
    let entry = Entry::new("n/p", revision, Ok(pod.clone()), &shape);
    Object::new(entry, PackInput::new("pods", pod, None))
}

fn recent(pod: &Value, revision: i64) -> Arc<Recent> {
    match cached(pod, revision) {
        Object::Recent(recent) => recent,
        other => panic!("cannot be packed: {other:?}"),
    }
}

#[test]
fn packed_objects_are_small_and_read_back_unchanged() {
    let (mut packer, mut decompressor) = (Packer::default(), Decompressor::default());
    // The workloads are interleaved, and enough to replace the root dictionary.
    let pack = |number: u64| {
        let pod = pod(number % 70, number / 70);
        let recent = recent(&pod, 1 << (number % 60));
        (pod, packer.pack(&recent), recent)
    };
    let (mut plain, mut compressed) = (0, 0);
    for (mut pod, packed, recent) in Vec::from_iter((0..350).map(pack)) {
        let (entry, original) = (packed.entry(&mut decompressor), &recent.entry);
        assert_eq!(entry.bare, original.bare);
        assert_eq!(
            (&entry.labels, &entry.fields),
            (&original.labels, &original.fields)
        );
        assert_eq!(packed.fingerprint(), entry.fingerprint());

        set_revision(&mut pod, original.revision);
        let (mut message, mut metadata) = (Vec::new(), b"[".to_vec());
        packed.write_protobuf(&mut decompressor, &mut message);
        assert_eq!(message, envelope::split(&seal(&pod).unwrap()).unwrap().raw);
        assert_eq!(packed.protobuf_len(), Some(message.len()));
        packed.write_metadata(&mut decompressor, &mut metadata);
        assert_eq!(metadata, format!("[{}", pod["metadata"]).as_bytes());
        plain += entry.size();
        compressed += packed.identity().unwrap().len();
    }
    assert!(compressed < plain / 5, "{compressed} of {plain}");
}

#[test]
fn pods_without_an_owner_are_packed_against_those_with_their_labels() {
    let mut packer = Packer::default();
    let pack = |number: u64| {
        let mut pod = pod(number % 5, number / 5);
        crate::object::set(&mut pod, "ownerReferences", None);
        packer.pack(&recent(&pod, 1))
    };
    for packed in &Vec::from_iter((0..50).map(pack))[10..] {
        assert!(packed.identity().unwrap().len() < packed.size() / 10);
    }
}

#[test]
fn fields_that_resemble_the_key_or_an_abbreviation_are_read_back_unchanged() {
    let mut packer = Packer::default();
    for value in [
        "first", "first", "", "x", "n", "p", "pp", "/", "<1", "=", "ü",
    ] {
        let mut pod = pod(0, 0);
        pod["spec"]["schedulerName"] = value.into();
        pod["metadata"]["labels"]["zone"] = value.len().to_string().into();
        let recent = recent(&pod, 1);
        let unpacked = packer.pack(&recent).entry(&mut Decompressor::default());
        assert_eq!(unpacked.labels, recent.entry.labels);
        assert_eq!(unpacked.fields, recent.entry.fields);
    }
}

#[test]
fn a_huge_object_or_a_nul_in_a_field_is_not_packed() {
    for value in ["a\0b".to_owned(), "a".repeat(100_000)] {
        let mut pod = pod(0, 0);
        pod["spec"]["schedulerName"] = value.into();
        assert!(cached(&pod, 1).as_plain().is_some());
    }
}

#[test]
fn packing_emits_no_event_and_never_restores_an_old_version() {
    let (bucket, mut packer) = (Arc::new(Bucket::default()), Packer::default());
    let versions = [1, 2].map(|revision| recent(&pod(0, 0), revision));
    for version in &versions {
        bucket.put(Object::Recent(version.clone()));
    }
    for version in &versions {
        bucket.set_packed(version, packer.pack(version));
        assert_eq!(bucket.snapshot(2).get("n/p").unwrap().revision, 2);
    }
    assert!(matches!(bucket.object("n/p"), Some(Object::Packed(_))));
    bucket.remove("n/p", 3);
    let events = bucket.follow(0).unwrap().take(9).unwrap();
    assert_eq!(events.len(), 3);
    assert_eq!(events[2].object.bare, versions[1].entry.as_of(3).bare);
}

#[test]
fn a_cached_row_equals_the_printed_one_at_any_time() {
    let restarted = |count: u32, second: u32| {
        json!([{
            "name": "a", "restartCount": count, "state": {"terminated": {"exitCode": 0}},
            "lastState": {"terminated": {"finishedAt": format!("2020-01-01T00:00:{second}Z")}},
        }])
    };
    for (status, is_cached) in [
        (json!({"phase": "Failed", "reason": "\"\0"}), true),
        (json!({"containerStatuses": restarted(0, 10)}), true),
        (
            json!({"containerStatuses": restarted(3, 20), "initContainerStatuses": restarted(1, 10)}),
            true,
        ),
        // The restarts of a completed init container do not count.
        (
            json!({"containerStatuses": restarted(3, 10), "initContainerStatuses": restarted(1, 20)}),
            false,
        ),
    ] {
        let mut pod = pod(0, 0);
        pod["status"] = status;
        let row = PodRow::new(&pod);
        assert_eq!(row.is_some(), is_cached, "{}", pod["status"]);
        let Some(row) = row else { continue };
        for now in [
            "2019-01-01T00:00:00Z",
            "2020-01-01T00:03:00Z",
            "2023-02-01T00:00:00Z",
        ] {
            let now = now.parse().unwrap();
            let options = Options {
                include: Include::None,
                headers: false,
                beta: false,
                list: true,
                now,
            };
            let mut text = Vec::new();
            row.write(now, &mut text);
            let printed = Printer::builtin("", "Pod").single_row(&pod, None, options);
            assert_eq!(
                String::from_utf8(text).unwrap() + "null}",
                printed.to_string()
            );
        }
    }
}

#[test]
fn a_pod_that_is_too_large_to_be_packed_keeps_its_row() {
    let mut pod = pod(0, 0);
    pod["spec"]["containers"][0]["args"] = json!(["a".repeat(100_000)]);
    let object = cached(&pod, 1);
    assert!(object.as_plain().is_some() && object.row().is_some());
}
