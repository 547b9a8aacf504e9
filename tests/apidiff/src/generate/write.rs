//! Scenarios of create, update, patch, apply and delete requests.

use serde_json::{Value, json};

use super::{Builder, JSON, PROTOBUF, TABLE, special};
use crate::edit::{Edit, edited};
use crate::episode::{Body, Step, Timing};
use crate::target::text;

pub(super) const MERGE_PATCH: &str = "application/merge-patch+json";
pub(super) const JSON_PATCH: &str = "application/json-patch+json";
pub(super) const STRATEGIC_PATCH: &str = "application/strategic-merge-patch+json";
pub(super) const APPLY_PATCH: &str = "application/apply-patch+yaml";

/// Creates many nearly valid objects, and lists them.
pub(super) fn creates(b: &mut Builder) {
    for at in 0..14 {
        let sample = b.sample(&format!("c{at}"));
        let count = [0, 1, 1, 1, 2, 2, 3][b.below(7)];
        let mut edits = b.mutations(&sample, None, count);
        if at == 0 {
            edits.extend(identity(b, &sample));
        }
        let object = edited(&sample, &edits);
        let step = b.create(&object);
        let step = Step {
            edits,
            ..b.encode(step, Body::Value(object))
        };
        let step = options(b, step).param(b.sometimes(3, &["dryRun=All"]));
        let step = if at == 0 {
            step.header("accept", JSON)
        } else {
            step
        };
        b.push(step);
    }
    let list = b.select("list", "GET", "");
    b.push(list.clone());
    b.push(list.header("accept", TABLE));
}

/// Creates one object, changes it in many ways under a watch, and deletes it.
pub(super) fn lifecycle(b: &mut Builder) {
    let sample = b.sample("a");
    let path = b.path_of(&sample);
    let first = if b.one_in(5) {
        let step = Step::new("apply", "PATCH", &path).param("fieldManager=one");
        step.about(&path)
            .body(APPLY_PATCH, Body::Value(sample.clone()))
    } else {
        b.create(&sample)
    };
    b.push(first);
    let watched = !b.target.has_controller() && b.one_in(2);
    if watched {
        let accept = b
            .word(&[JSON, JSON, &*format!("{PROTOBUF},{JSON}")])
            .to_owned();
        let step = b
            .select("watch", "GET", "")
            .param("watch=true&resourceVersion=$first");
        b.push(Step {
            timing: Timing::Open,
            ..step.header("accept", &accept)
        });
    }
    for _ in 0..14 {
        let step = write(b, &sample);
        b.push(step);
    }
    let get = Step::new("get", "GET", &path).about(&path);
    b.push(get.clone().header("accept", TABLE));
    if b.one_in(3) {
        let patch = json!({"metadata": {"finalizers": ["example.com/a"]}});
        let step = Step::new("patch", "PATCH", &path).about(&path);
        b.push(step.body(MERGE_PATCH, Body::Value(patch)));
    }
    for _ in 0..2 {
        let step = delete(b, &path);
        b.push(step);
        b.push(get.clone());
        let step = write(b, &sample);
        b.push(step);
    }
    b.push(b.select("list", "GET", ""));
    if watched {
        let last = b.instantiate(&b.target.samples[0], "z");
        b.push(b.create(&last));
        let timing = Timing::Collect(text(&last["metadata"]["name"]).to_owned());
        b.push(Step {
            timing,
            ..Step::new("watch", "GET", "")
        });
    }
}

/// Random options of a write, and a random representation of its response.
pub(super) fn options(b: &mut Builder, step: Step) -> Step {
    let validation = [
        "fieldValidation=Strict",
        "fieldValidation=Warn",
        "fieldValidation=Ignore",
    ];
    let step = step.param(b.sometimes(5, &validation));
    let managers = ["fieldManager=one", "fieldManager=two"];
    let times = if step.verb.starts_with("apply") { 1 } else { 3 };
    let step = step.param(b.sometimes(times, &managers));
    b.accept(step)
}

/// An edit of the name or namespace of a new object.
fn identity(b: &mut Builder, sample: &Value) -> Vec<Edit> {
    let name = text(&sample["metadata"]["name"]);
    match b.below(9) {
        0 | 1 => vec![
            Edit::remove("metadata name"),
            Edit::set("metadata generateName", format!("{}-gen-", b.name)),
        ],
        2 => vec![Edit::remove("metadata name")],
        3 => vec![Edit::set("metadata namespace", "other")],
        4 => vec![Edit::set(
            "metadata resourceVersion",
            b.word(&["1", "0", "a"]),
        )],
        5 => vec![Edit::set(
            "metadata name",
            format!("{name}{}", "x".repeat([45, 60, 250][b.below(3)])),
        )],
        _ => vec![Edit::set(
            "metadata name",
            format!("{name}{}", b.word(&["A", ".b", "_b", ":b", "-", "/b", "%"])),
        )],
    }
}

/// A random write to the object or one of its subresources.
fn write(b: &mut Builder, sample: &Value) -> Step {
    let object = b.path_of(sample);
    let connects = ["attach", "exec", "log", "portforward", "proxy"];
    let subresources = b.target.subresources.iter().map(String::as_str);
    let subresources: Vec<&str> = subresources
        .filter(|name| !connects.contains(name))
        .collect();
    let subresource = match subresources.len() {
        0 => "",
        1 => b.sometimes(3, &subresources),
        _ => b.sometimes(2, &subresources),
    };
    let step = match subresource {
        "binding" | "eviction" | "token" => special::create_subresource(b, sample, subresource),
        "scale" => {
            let scale = json!({"apiVersion": "autoscaling/v1", "kind": "Scale", "metadata": {"name": sample["metadata"]["name"]}, "spec": {"replicas": 2}});
            let mut edits = vec![Edit::set(
                "spec replicas",
                [-1, 0, 1, 3, 5, 200][b.below(6)],
            )];
            let count = b.below(3) / 2;
            edits.extend(b.mutations(&scale, None, count));
            change(b, &scale, edits, &object, subresource)
        }
        _ => {
            let edits = edits(b, sample, subresource);
            change(b, sample, edits, &object, subresource)
        }
    };
    // The controller would overwrite the status at an unknown time.
    let dry_run = b.one_in(10) || (b.target.has_controller() && subresource == "status");
    let step = options(b, step).about(&object);
    step.param(if dry_run { "dryRun=All" } else { "" })
}

fn edits(b: &mut Builder, sample: &Value, subresource: &str) -> Vec<Edit> {
    let mut edits = special::subresource_edits(b, subresource);
    let other = b.sample("a");
    let field = if subresource == "status" {
        "status"
    } else {
        "spec"
    };
    // Another sample's spec or status is a large change that is valid in itself.
    if !other[field].is_null() && b.one_in(if subresource == "status" { 2 } else { 6 }) {
        edits.push(Edit::set(field, other[field].clone()));
    }
    let object = edited(sample, &edits);
    let within = match subresource {
        "status" | "approval" if !b.one_in(5) => Some("status"),
        _ if b.one_in(8) => Some("metadata"),
        _ => None,
    };
    let count = [0, 0, 1, 1, 1, 2][b.below(6)];
    edits.extend(b.mutations(&object, within, count));
    match b.below(24) {
        0..3 => edits.push(Edit::set("metadata labels tier", b.word(&["a", "b"]))),
        3 | 4 => edits.push(Edit::set("metadata annotations note", b.word(&["a", "b"]))),
        5 => edits.push(Edit::set(
            "metadata resourceVersion",
            b.word(&["$first", "$rv", "0", "a"]),
        )),
        6 => edits.push(Edit::set("metadata uid", b.word(&["$uid", "other"]))),
        7 => edits.push(Edit::set("metadata finalizers", json!([]))),
        _ => {}
    }
    edits
}

/// Spells the edits as an update, a patch or an apply.
fn change(
    b: &mut Builder,
    sample: &Value,
    mut edits: Vec<Edit>,
    object: &str,
    subresource: &str,
) -> Step {
    let suffix = if subresource.is_empty() {
        String::new()
    } else {
        format!("/{subresource}")
    };
    let request = |verb: &str, method| {
        Step::new(
            &format!("{verb}{suffix}"),
            method,
            &format!("{object}{suffix}"),
        )
    };
    let after = edited(sample, &edits);
    let mut patch = json!({});
    for edit in &edits {
        edit.add_to_merge_patch(&after, &mut patch);
    }
    let choice = b.below(if subresource == "finalize" { 7 } else { 20 });
    let step = match choice {
        0..4 => {
            if b.one_in(6) {
                edits.push(Edit::remove("metadata resourceVersion"));
            }
            b.encode(request("update", "PUT"), Body::Current(sample.clone()))
        }
        4..6 => {
            let version = b.sometimes(2, &["$rv"]);
            let mut after = after;
            if after["metadata"]["resourceVersion"].is_null() && !version.is_empty() {
                Edit::set("metadata resourceVersion", version).apply(&mut after);
            }
            b.encode(request("update", "PUT"), Body::Value(after))
        }
        6..9 => request("patch", "PATCH").body(MERGE_PATCH, Body::Value(patch)),
        9..12 => {
            if b.one_in(8) {
                let directive = b.word(&["replace", "delete", "merge", "other"]);
                Edit::set("metadata annotations $patch", directive).apply(&mut patch);
            }
            request("patch", "PATCH").body(STRATEGIC_PATCH, Body::Value(patch))
        }
        12..15 => {
            let operations = edits.iter().map(|edit| edit.json_patch(sample)).collect();
            request("patch", "PATCH").body(JSON_PATCH, Body::Value(operations))
        }
        _ => {
            let mut configuration = if b.one_in(3) { patch } else { after };
            for path in ["apiVersion", "kind", "metadata name"] {
                let value = path.split(' ').fold(sample, |value, key| &value[key]);
                Edit::set(path, value.clone()).apply(&mut configuration);
            }
            let step = request("apply", "PATCH").param(b.sometimes(2, &["force=true"]));
            step.body(APPLY_PATCH, Body::Value(configuration))
        }
    };
    Step { edits, ..step }
}

/// A delete or deletecollection with random options, in the query or the body.
fn delete(b: &mut Builder, object: &str) -> Step {
    let step = if b.one_in(4) {
        b.select("deletecollection", "DELETE", "")
    } else {
        Step::new("delete", "DELETE", object)
    };
    let step = b.accept(step.about(object));
    if b.one_in(2) {
        let policies = [
            "propagationPolicy=Orphan",
            "propagationPolicy=Foreground",
            "propagationPolicy=Background",
            "propagationPolicy=a",
            "orphanDependents=true",
            "orphanDependents=false",
        ];
        let periods = [
            "gracePeriodSeconds=0",
            "gracePeriodSeconds=10",
            "gracePeriodSeconds=-1",
        ];
        return (step
            .param(b.sometimes(2, &policies))
            .param(b.sometimes(3, &periods)))
        .param(b.sometimes(6, &["dryRun=All"]));
    }
    let body = delete_options(b);
    b.encode(step, Body::Value(body))
}

pub(super) fn delete_options(b: &mut Builder) -> Value {
    let mut options = json!({"apiVersion": "v1", "kind": "DeleteOptions"});
    for _ in 0..b.below(3) {
        let edit = match b.below(8) {
            0 | 1 => Edit::set(
                "propagationPolicy",
                b.word(&["Orphan", "Foreground", "Background", "a"]),
            ),
            2 => Edit::set("orphanDependents", b.one_in(2)),
            3 => Edit::set("gracePeriodSeconds", [-1, 0, 10, 600][b.below(4)]),
            4 => Edit::set("preconditions uid", b.word(&["$uid", "other"])),
            5 => Edit::set("preconditions resourceVersion", b.word(&["$rv", "$first"])),
            6 => Edit::set("dryRun", json!([b.word(&["All", "All", "a"])])),
            _ => Edit::set(
                "apiVersion",
                b.word(&["meta.k8s.io/v1", &b.target.api_version]),
            ),
        };
        edit.apply(&mut options);
    }
    options
}
