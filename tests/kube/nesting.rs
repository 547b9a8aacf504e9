//! Deeply nested objects: whatever is accepted can be read, listed, watched, changed and deleted in every encoding.

use api::schema::builtin;
use api::wire::nesting::STORED_NESTING;
use api::wire::{MAX_NESTING, envelope, json::parse, yaml};
use harness::wait_until;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::stored::{first_event, put};
use crate::wire::{Client, Reply};

const CRDS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const NOTES: &str = "/apis/example.com/v1/notes";
const REVISIONS: &str = "/apis/apps/v1/namespaces/default/controllerrevisions";

const JSON: &str = "application/json";
const YAML: &str = "application/yaml";
const PROTOBUF: &str = "application/vnd.kubernetes.protobuf";
const MERGE: &str = "application/merge-patch+json";

fn nested(levels: usize) -> Value {
    (0..levels).fold(json!(1), |inner, _| Value::from_iter([("a", inner)]))
}

/// A custom object that is `levels` deep in all.
fn note(name: &str, levels: usize) -> Value {
    let mut note =
        json!({"apiVersion": "example.com/v1", "kind": "Note", "metadata": {"name": name}});
    note["spec"] = nested(levels - 1);
    note
}

fn definition(schema: &Value) -> Value {
    json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": "notes.example.com"},
        "spec": {"group": "example.com", "scope": "Cluster", "names": {"plural": "notes", "kind": "Note"},
            "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}}]}})
}

fn define(admin: &Client, schema: &Value) {
    succeeds(&send(admin, "POST", CRDS, JSON, &definition(schema)));
    // The resource is served before the CRD's status is written, which an update would conflict with.
    let is_established = || {
        let status = read(admin, &format!("{CRDS}/notes.example.com"), JSON)["status"].take();
        let mut conditions = status["conditions"].as_array().into_iter().flatten();
        conditions.any(|it| it["type"] == "Established" && it["status"] == "True")
    };
    wait_until(is_established);
}

fn anything() -> Value {
    json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true})
}

fn send(admin: &Client, method: &str, path: &str, media: &str, body: &Value) -> Reply {
    let body = match media {
        PROTOBUF => {
            let text = |key: &str| body[key].as_str().unwrap();
            let kind = api::schema::Gvk::parse(text("apiVersion"), text("kind"));
            envelope::write(builtin(), builtin().kind(&kind).unwrap(), body).unwrap()
        }
        _ if media.ends_with("yaml") => yaml::write(body).into(),
        _ => body.to_string().into(),
    };
    admin.send(method, path, &[&format!("Content-Type: {media}")], &body)
}

#[track_caller]
fn succeeds(reply: &Reply) {
    assert!(matches!(reply.code, 200 | 201), "{:.400}", reply.text());
}

fn read(admin: &Client, path: &str, media: &str) -> Value {
    let reply = admin.with(format!("Accept: {media}")).get(path);
    succeeds(&reply);
    match media {
        PROTOBUF => envelope::read(builtin(), &reply.body).unwrap(),
        YAML => yaml::read_any(&reply.body).unwrap().value,
        _ => parse(&reply.body).unwrap(),
    }
}

/// Does everything with an object whose `field` is deep, and in the end deletes it.
fn use_up(admin: &Client, collection: &str, name: &str, field: &str, encodings: &[&str]) {
    let path = format!("{collection}/{name}");
    let deep = read(admin, &path, JSON)[field].take();
    for media in encodings {
        assert!(
            read(admin, collection, media)["items"][0][field] == deep,
            "{media}"
        );
        let mut object = read(admin, &path, media);
        object["metadata"]["annotations"] = json!({"media": media});
        succeeds(&send(admin, "PUT", &path, media, &object));
    }
    let table = format!("{JSON};as=Table;g=meta.k8s.io;v=v1");
    assert_eq!(read(admin, collection, &table)["rows"][0]["cells"][0], name);
    assert!(first_event(admin, &format!("{collection}?watch=1"))["object"][field] == deep);
    let held = json!({"metadata": {"finalizers": ["example.com/held"]}});
    succeeds(&send(admin, "PATCH", &path, MERGE, &held));
    assert!(read(admin, &path, JSON)[field] == deep);
    succeeds(&admin.send("DELETE", &path, &[], b""));
    let release = json!([{"op": "remove", "path": "/metadata/finalizers"}]);
    succeeds(&send(
        admin,
        "PATCH",
        &path,
        "application/json-patch+json",
        &release,
    ));
    assert_eq!(admin.get(&path).code, 404);
}

mod long {
    use super::*;

    #[test]
    fn the_deepest_object_works_and_a_deeper_one_is_refused() {
        let cluster = Cluster::start();
        let admin = cluster.admin();
        define(&admin, &anything());
        let path = format!("{NOTES}/n");
        let applied = format!("{path}?fieldManager=test");
        let write = |how: &str, note: Value| match how {
            JSON | YAML => send(&admin, "POST", NOTES, how, &note),
            "application/apply-patch+yaml" => send(&admin, "PATCH", &applied, how, &note),
            _ => {
                send(&admin, "POST", NOTES, JSON, &super::note("n", 2));
                let replace = json!([{"op": "replace", "path": "/spec", "value": note["spec"]}]);
                send(
                    &admin,
                    "PATCH",
                    &path,
                    how,
                    if how == MERGE { &note } else { &replace },
                )
            }
        };
        for how in [
            JSON,
            YAML,
            "application/apply-patch+yaml",
            MERGE,
            "application/json-patch+json",
        ] {
            let refused = write(how, note("n", MAX_NESTING + 1));
            assert!(
                matches!(refused.code, 400 | 422),
                "{how}: {:.400}",
                refused.text()
            );
            succeeds(&write(how, note("n", MAX_NESTING)));
            let whole = read(&admin, &path, JSON);
            assert!(whole["spec"] == nested(MAX_NESTING - 1), "{how}");
            // With its managed fields, which are deeper than the limit.
            succeeds(&send(&admin, "PATCH", &path, MERGE, &whole));
            use_up(&admin, NOTES, "n", "spec", &[JSON, YAML]);
        }
        let revision = |levels: usize| {
            json!({"apiVersion": "apps/v1", "kind": "ControllerRevision", "metadata": {"name": "r"}, "revision": 1,
            "data": nested(levels - 1)})
        };
        assert_eq!(
            send(
                &admin,
                "POST",
                REVISIONS,
                PROTOBUF,
                &revision(MAX_NESTING + 1)
            )
            .code,
            400
        );
        succeeds(&send(
            &admin,
            "POST",
            REVISIONS,
            PROTOBUF,
            &revision(MAX_NESTING),
        ));
        use_up(&admin, REVISIONS, "r", "data", &[JSON, YAML, PROTOBUF]);
    }

    #[test]
    fn an_object_that_was_stored_deeper_can_be_used_and_deleted() {
        let cluster = Cluster::start();
        let admin = cluster.admin();
        define(&admin, &anything());
        // A list adds two levels, and the test reads it within the same limit.
        let mut stored = note("n", STORED_NESTING - 2);
        stored["metadata"]["uid"] = "1".into();
        put(
            &cluster.store,
            [(
                "/registry/example.com/notes/n".to_owned(),
                stored.to_string().into(),
            )],
        );
        use_up(&admin, NOTES, "n", "spec", &[JSON, YAML]);
    }

    #[test]
    fn the_deepest_schemas_are_served() {
        let cluster = Cluster::start();
        let admin = cluster.admin();
        // The schema begins six levels down in a CRD, and that of `spec` two further.
        let allowed_depth = MAX_NESTING - 8;
        let leaf = || (json!({"type": "integer"}), json!(1));
        let lists = (0..allowed_depth).fold(leaf(), |(schema, value), _| {
            (
                Value::from_iter([("type", "array".into()), ("items", schema)]),
                Value::Array(vec![value]),
            )
        });
        let objects = (0..allowed_depth / 2).fold(leaf(), |(schema, value), _| {
            let properties = Value::from_iter([("a", schema)]);
            (
                Value::from_iter([("type", "object".into()), ("properties", properties)]),
                Value::from_iter([("a", value)]),
            )
        });
        let path = format!("{CRDS}/notes.example.com");
        for (schema, value) in [lists, objects] {
            define(
                &admin,
                &json!({"type": "object", "properties": {"spec": schema}}),
            );
            for media in [JSON, YAML, PROTOBUF] {
                let mut crd = read(&admin, &path, media);
                crd["metadata"]["annotations"] = json!({"media": media});
                succeeds(&send(&admin, "PUT", &path, media, &crd));
            }
            succeeds(&admin.get("/openapi/v3/apis/example.com/v1"));
            succeeds(
                &admin
                    .with("Accept: application/com.github.proto-openapi.spec.v2@v1.0+protobuf")
                    .get("/openapi/v2"),
            );
            let mut object = note("n", 2);
            object["spec"] = value;
            succeeds(&send(
                &admin,
                "PATCH",
                &format!("{NOTES}/n?fieldManager=test"),
                "application/apply-patch+yaml",
                &object,
            ));
            use_up(&admin, NOTES, "n", "spec", &[JSON, YAML]);
            succeeds(&admin.send("DELETE", &path, &[], b""));
            wait_until(|| admin.get(&path).code == 404 && admin.get(NOTES).code == 404);
        }
    }
}
