//! Requests for resources and subresources that are not plain stored objects.

use serde_json::{Value, json};

use super::write::{delete_options, options};
use super::{Builder, JSON, METADATA, TABLE};
use crate::edit::{Edit, edited};
use crate::episode::{Body, Step};

/// Creates reviews and bindings, which are not stored.
pub(super) fn reviews(b: &mut Builder) {
    for _ in 0..10 {
        let mut sample = b.sample("a");
        if b.target.kind != "Binding" && !b.one_in(8) {
            sample["metadata"] = json!({});
        }
        let count = b.below(3);
        let edits = b.mutations(&sample, None, count);
        let step = Step::new("create", "POST", &b.collection);
        let step = b.encode(step, Body::Value(edited(&sample, &edits)));
        let step = options(b, Step { edits, ..step }).param("dryRun=All");
        let step = if b.one_in(2) {
            Step {
                query: Vec::new(),
                ..step
            }
        } else {
            step
        };
        b.push(step);
    }
    let object = b.sample("a");
    b.push(
        b.create(&edited(&object, &[Edit::set("metadata", json!({}))]))
            .header("accept", TABLE),
    );
    b.push(Step::new("list", "GET", &b.collection));
    b.push(Step::new("get", "GET", &b.path_of(&object)));
}

/// Reads the status of etcd. A list would also make the server probe the ports of the scheduler and controller manager.
pub(super) fn component_status(b: &mut Builder) {
    for name in ["etcd-0", "none"] {
        let path = format!("{}/{name}", b.collection);
        for accept in [JSON, TABLE, &format!("{JSON}{METADATA}")] {
            b.push(Step::new("get", "GET", &path).header("accept", accept));
        }
        b.push(Step::new("delete", "DELETE", &path));
    }
}

/// Connects to an object that has no node, address or endpoints, so that the server checks the request and dials nothing.
pub(super) fn connect(b: &mut Builder) {
    let object = b.instantiate(&b.target.samples[0], "a");
    assert!(object["status"].is_null() && object["spec"]["nodeName"].is_null());
    b.push(b.create(&object));
    let names = ["attach", "exec", "log", "portforward", "proxy"];
    let names: Vec<&str> = names
        .into_iter()
        .filter(|name| b.target.has(name))
        .collect();
    for _ in 0..10 {
        let subresource = b.word(&names);
        let (suffix, params): (_, &[&str]) = match subresource {
            "proxy" => (
                b.sometimes(2, &[":80", ":a", ":", ":a:b:c", "-none"]),
                &["", "a=b"],
            ),
            "log" => (
                b.sometimes(8, &["-none"]),
                &[
                    "",
                    "container=c",
                    "container=none",
                    "tailLines=-1",
                    "tailLines=a",
                    "limitBytes=0",
                    "sinceSeconds=0",
                    "sinceTime=a",
                    "sinceSeconds=1&sinceTime=2001-02-03T04:05:06Z",
                    "follow=true",
                    "stream=Stdout",
                ],
            ),
            "portforward" => (b.sometimes(8, &["-none"]), &["", "ports=80", "ports=a"]),
            _ => (
                b.sometimes(8, &["-none"]),
                &[
                    "",
                    "stdout=true&command=a",
                    "container=none&stdout=true",
                    "tty=a",
                ],
            ),
        };
        let rest = if subresource == "proxy" {
            b.word(&["/", "/a", ""])
        } else {
            ""
        };
        let path = format!("{}{suffix}/{subresource}{rest}", b.path_of(&object));
        let method = b.word(&["GET", "GET", "GET", "POST", "PUT", "DELETE"]);
        let step = Step::new(&format!("connect/{subresource}"), method, &path).about(&path);
        let step = step.param(b.word(params));
        b.push(step);
    }
}

/// A POST to `binding`, `eviction` or `token`.
pub(super) fn create_subresource(b: &mut Builder, owner: &Value, subresource: &str) -> Step {
    let mut object = match subresource {
        "binding" => {
            json!({"apiVersion": "v1", "kind": "Binding", "target": {"kind": "Node", "name": "node"}})
        }
        "eviction" => {
            let version = b.word(&["policy/v1", "policy/v1", "policy/v1beta1"]);
            json!({"apiVersion": version, "kind": "Eviction", "deleteOptions": delete_options(b)})
        }
        _ => {
            json!({"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {"audiences": ["a"], "expirationSeconds": 600}})
        }
    };
    object["metadata"]["name"] = if b.one_in(10) {
        json!("other")
    } else {
        owner["metadata"]["name"].clone()
    };
    let count = b.below(2);
    let edits = b.mutations(&object, None, count);
    let path = format!("{}/{subresource}", b.path_of(owner));
    let step = Step::new(&format!("create/{subresource}"), "POST", &path);
    let step = b.encode(step, Body::Value(edited(&object, &edits)));
    Step { edits, ..step }
}

/// The change that a subresource is meant for.
pub(super) fn subresource_edits(b: &mut Builder, subresource: &str) -> Vec<Edit> {
    let edit = match subresource {
        "approval" => {
            let condition = json!({"type": b.word(&["Approved", "Approved", "Denied", "Failed"]), "status": "True", "reason": "A"});
            Edit::set("status conditions", json!([condition]))
        }
        "ephemeralcontainers" => Edit::set(
            "spec ephemeralContainers",
            json!([{"name": b.word(&["debug", "debug", "other"]), "image": "a:1"}]),
        ),
        "finalize" => Edit::set(
            "spec finalizers",
            json!([b.word(&["kubernetes", "example.com/b", "a"])]),
        ),
        "resize" => {
            let path = b.word(&[
                "spec containers 0 resources requests cpu",
                "spec containers 0 resources limits cpu",
            ]);
            Edit::set(path, b.word(&["200m", "500m", "2"]))
        }
        _ => return Vec::new(),
    };
    vec![edit]
}
