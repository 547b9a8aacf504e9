//! Lists in every encoding and form are streamed: the bytes of the whole, for the memory of a piece.

use api::schema::{Gvk, builtin};
use api::wire::{envelope, yaml};
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::stored::put;
use crate::wire::{Client, Reply, Wire};

const MAPS: &str = "/api/v1/namespaces/default/configmaps";
const JSON: &str = "application/json";
const YAML: &str = "application/yaml";
const PROTOBUF: &str = "application/vnd.kubernetes.protobuf";
const TABLE: &str = ";as=Table;g=meta.k8s.io;v=v1";
const METADATA: &str = ";as=PartialObjectMetadataList;g=meta.k8s.io;v=v1";

/// Stores config maps whose bulk is in their metadata, so that every form of their list is long.
fn fill(cluster: &Cluster, count: usize, bytes: usize) {
    let pairs = (0..count).map(|number| {
        let name = format!("n{number:04}");
        let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"text": "a\n\n"}, "metadata": {
            "name": name, "namespace": "default", "labels": {"odd": (number % 2).to_string()},
            "annotations": {"bulk": "x".repeat(bytes)}}});
        (format!("/registry/configmaps/default/{name}"), map.to_string().into())
    });
    put(&cluster.store, pairs);
    // Until the watch cache has them all, it still grows, and lists may come from the store.
    let last = format!("{MAPS}/n{:04}?resourceVersion=0", count - 1);
    harness::wait_until(|| cluster.admin().get(&last).code == 200);
}

fn get(admin: &Client, path: &str, media: &str) -> Reply {
    let reply = admin.with(format!("Accept: {media}")).get(path);
    assert_eq!(reply.code, 200, "{}", reply.text());
    assert!(media.starts_with(reply.header("content-type")), "{media}");
    reply
}

/// The path of the list as it is now, which stays the same whatever is written later.
fn pinned(admin: &Client) -> String {
    let list = admin.get(&format!("{MAPS}?limit=1")).value();
    let revision = list["metadata"]["resourceVersion"].as_str().unwrap();
    format!("{MAPS}?resourceVersionMatch=Exact&resourceVersion={revision}")
}

#[test]
fn streamed_lists_have_the_bytes_of_whole_ones() {
    let cluster = Cluster::start();
    let admin = cluster.admin();
    fill(&cluster, 60, 10_000);
    let all = pinned(&admin);
    for (query, count) in [("", 60), ("&limit=2", 2), ("&labelSelector=none", 0)] {
        let path = format!("{all}{query}");
        for (form, key) in [("", "items"), (METADATA, "items"), (TABLE, "rows")] {
            let in_json = get(&admin, &path, &format!("{JSON}{form}"));
            let whole = in_json.value();
            assert_eq!(whole[key].as_array().map_or(0, Vec::len), count);
            assert_eq!(
                in_json.header("transfer-encoding") == "chunked",
                count == 60
            );
            assert!(
                form.is_empty() || in_json.text() == format!("{whole}\n"),
                "{form}{query}"
            );
            let in_yaml = get(&admin, &path, &format!("{YAML}{form}")).text();
            assert!(in_yaml == yaml::write(&whole), "{form}{query}");
            let id = match form {
                TABLE => continue,
                METADATA => builtin()
                    .named("io.k8s.apimachinery.pkg.apis.meta.v1.PartialObjectMetadataList"),
                _ => builtin().kind(&Gvk::parse("v1", "ConfigMapList")),
            };
            let in_protobuf = get(&admin, &path, &format!("{PROTOBUF}{form}")).body;
            assert!(
                in_protobuf == envelope::write(builtin(), id.unwrap(), &whole).unwrap(),
                "{form}{query}"
            );
        }
    }
}

#[test]
fn a_past_list_has_what_has_changed_and_gone_since() {
    let cluster = Cluster::start();
    let admin = cluster.admin();
    fill(&cluster, 60, 10_000);
    let past = pinned(&admin);
    let before = admin.get(MAPS).value()["items"].take();
    let first = admin.get(&format!("{MAPS}?limit=25")).value();
    admin.json(
        "PATCH",
        &format!("{MAPS}/n0030"),
        &json!({"data": {"text": "new"}}),
    );
    admin.make(MAPS, &json!({"metadata": {"name": "n0031x"}}));
    let yaml_client = admin.with(format!("Accept: {YAML}"));
    let deleted = yaml_client.send("DELETE", &format!("{MAPS}?labelSelector=odd=1"), &[], b"");
    assert_eq!(deleted.header("transfer-encoding"), "chunked");
    let deleted = yaml::read_any(&deleted.body).unwrap().value["items"].take();
    assert_eq!(deleted.as_array().unwrap().len(), 30);

    assert!(admin.get(&past).value()["items"] == before);
    assert!(admin.get(&format!("{past}&labelSelector=odd=1")).value()["items"] == deleted);
    let token = first["metadata"]["continue"].as_str().unwrap();
    let second = admin
        .get(&format!("{MAPS}?limit=25&continue={token}"))
        .value();
    assert!(second["items"].as_array().unwrap()[..] == before.as_array().unwrap()[25..50]);
    assert_eq!(second["metadata"]["remainingItemCount"], 10);
}

#[test]
fn a_table_of_storage_classes_marks_one_default() {
    const CLASSES: &str = "/apis/storage.k8s.io/v1/storageclasses";
    let cluster = Cluster::start();
    let admin = cluster.admin();
    // The newest wins, and among those of one second the first name.
    for name in ["b", "a"] {
        let annotations = json!({"storageclass.kubernetes.io/is-default-class": "true"});
        admin.make(
            CLASSES,
            &json!({"metadata": {"name": name, "annotations": annotations}, "provisioner": "p"}),
        );
    }
    let table = get(&admin, CLASSES, &format!("{JSON}{TABLE}")).value();
    let names: Vec<&Value> = table["rows"]
        .as_array()
        .unwrap()
        .iter()
        .map(|row| &row["cells"][0])
        .collect();
    assert_eq!(names, ["a (default)", "b"]);
}

mod long {
    use super::*;

    #[test]
    fn unread_lists_hold_a_fraction_of_their_size() {
        const SIZE: usize = 16 * 1024 * 1024;
        const READERS: usize = 8;
        let cluster = Cluster::start();
        let admin = cluster.admin();
        fill(&cluster, 256, SIZE / 256);
        let past = pinned(&admin);
        let mut unread: Vec<Wire> = Vec::new();
        // Protobuf is last: it may keep 48 MiB in all, and so the later readers get a list that is encoded twice.
        for (path, media) in [
            (MAPS, format!("{JSON}{TABLE}")),
            (MAPS, format!("{JSON}{METADATA}")),
            (&past, JSON.to_owned()),
            (MAPS, PROTOBUF.to_owned()),
        ] {
            let client = admin.with(format!("Accept: {media}"));
            let before = cluster.memory();
            for _ in 0..READERS {
                let mut wire = client.connect().unwrap();
                wire.write(&client.request("GET", path, &[], b"")).unwrap();
                assert_eq!(wire.head().unwrap().code, 200);
                unread.push(wire);
            }
            let grown = cluster.memory().saturating_sub(before);
            assert!(
                grown < (READERS * SIZE * 3 / 4) as u64,
                "{media}: {} MiB",
                grown >> 20
            );
        }
        let list = envelope::read(builtin(), &get(&admin, MAPS, PROTOBUF).body).unwrap();
        assert!(list["items"] == admin.get(MAPS).value()["items"]);
    }
}
