//! Scenarios of unusual methods, paths, headers, query parameters and bodies, and of discovery.

use serde_json::{Value, json};

use super::write::{APPLY_PATCH, JSON_PATCH, MERGE_PATCH, STRATEGIC_PATCH};
use super::{Builder, JSON, PROTOBUF, YAML};
use crate::client::GUEST;
use crate::edit::{Edit, edited};
use crate::episode::{Body, Step};
use crate::target::{group_version_path, targets, text};

const ACCEPTS: &[&str] = &[
    "",
    "*/*",
    "application/*",
    "text/plain",
    "text/html, */*;q=0.1",
    "application/xml",
    "application/cbor",
    "a",
    "application/json;q=0.5, application/yaml",
    "application/yaml;q=0.5, application/json",
    "application/json;q=0",
    "application/json;pretty=1",
    "application/json;stream=watch",
    "application/json;charset=utf-8",
    "APPLICATION/JSON",
    "application/vnd.kubernetes.protobuf",
    "application/vnd.kubernetes.protobuf;stream=watch",
    "application/yaml",
    "application/json;as=Table;v=v2;g=meta.k8s.io",
    "application/json;as=Table;v=v2;g=meta.k8s.io,application/json",
    "application/json;as=Table",
    "application/json;as=Other;v=v1;g=meta.k8s.io",
    "application/yaml;as=Table;v=v1;g=meta.k8s.io",
    "application/vnd.kubernetes.protobuf;as=Table;v=v1;g=meta.k8s.io",
    "application/json;as=PartialObjectMetadata;v=v1;g=meta.k8s.io",
    "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io",
    "application/json;as=Table;v=v1;g=meta.k8s.io",
];

const CONTENT_TYPES: &[&str] = &[
    "",
    "text/plain",
    "application/xml",
    "application/cbor",
    "application/json; charset=utf-8",
    "Application/JSON",
    "a",
    "a/b;c",
    "application/x-www-form-urlencoded",
    "application/apply-patch+cbor",
    "application/merge-patch+json; charset=utf-8",
    JSON,
    YAML,
    MERGE_PATCH,
    APPLY_PATCH,
];

const PARAMETERS: &[&str] = &[
    "dryRun=a",
    "dryRun=",
    "dryRun=All&dryRun=All",
    "fieldValidation=a",
    "fieldValidation=strict",
    "fieldValidation=",
    "fieldManager=a\tb",
    "fieldManager=",
    "force=true",
    "force=false",
    "force=a",
    "timeout=a",
    "timeout=30s",
    "pretty=true",
    "unknown=1",
    "gracePeriodSeconds=a",
    "orphanDependents=true&propagationPolicy=Orphan",
    "watch=true&timeoutSeconds=1",
    "includeObject=a",
    "resourceVersion=a",
    "export=true",
    "labelSelector=(",
];

const BODIES: &[&str] = &[
    "",
    " ",
    "{",
    "{}",
    "[]",
    "null",
    "1",
    "\"a\"",
    "a",
    "a: b",
    "- a",
    "a: [",
    "{\"kind\": 1}",
    "{\"metadata\": 1}",
    "{a: b}",
    "[{}]",
    "{\"metadata\": {\"name\": 1}}",
    "{\"a\": 1,}",
    "{\"a\": \"\\x\"}",
    "[{\"op\": \"a\", \"path\": \"/a\"}]",
    "k8s\0",
    "k8s\0\n",
    "[{\"op\": \"test\", \"path\": \"/kind\", \"value\": \"a\"}]",
    "{\"kind\": \"Status\", \"apiVersion\": \"v1\"}",
];

/// Sends requests for one resource that are each unusual in one way. All writes but the first are dry runs.
pub(super) fn resource(b: &mut Builder) {
    let object = b.instantiate(&b.target.samples[0], "a");
    b.push(b.create(&object));
    for _ in 0..16 {
        let choice = b.below(12);
        let step = plain(b, &object, (4..9).contains(&choice));
        let step = match choice {
            0 | 1 => step.header("accept", b.word(ACCEPTS)),
            2 | 3 => step.param(b.word(PARAMETERS)),
            4 => step.header("content-type", b.word(CONTENT_TYPES)),
            5 => Step {
                body: Body::Text(b.word(BODIES).to_owned()),
                ..step
            },
            6..9 => odd_body(b, step),
            9 if b.one_in(4) => step.header(
                "user-agent",
                b.word(&["curl/8.0", "a b/c", "Mozilla/5.0 (a)"]),
            ),
            9 if b.one_in(2) => {
                let guest = format!("Bearer {GUEST}");
                step.header("authorization", b.word(&["", "Bearer wrong", &guest]))
            }
            _ => route(b, &object),
        };
        b.push(step);
    }
    b.push(b.select("list", "GET", ""));
}

/// Reads discovery documents and other paths that are not resources.
pub(super) fn discovery(b: &mut Builder) {
    let aggregated = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
    for _ in 0..20 {
        let api_version = &targets()[b.below(targets().len())].api_version;
        let version = group_version_path(api_version);
        let group = version.rsplit_once('/').map_or("", |(group, _)| group);
        let path = match b.below(10) {
            0..4 => version.as_str(),
            4 | 5 => group,
            6 => b.word(&["/api", "/apis", "/apis", "/version"]),
            7 => &format!("{group}/v9"),
            _ => b.word(&[
                "/apis/none.test",
                "/apis/none.test/v1",
                "/apis/none.test/v1/nones",
                "/none",
                "/healthz/ping",
                "/livez/ping",
                "/readyz/none",
                "/apis/apidiff.test/v1alpha1",
                "/api/v1/watch",
                "/api/v1/namespaces/a/b/c/d/e",
            ]),
        };
        let path = format!("{path}{}", b.sometimes(8, &["/"]));
        let method = if b.one_in(8) {
            b.word(&["POST", "PUT", "DELETE", "HEAD", "OPTIONS"])
        } else {
            "GET"
        };
        let step = Step::new("discovery", method, &path).about(&path);
        let step = match b.below(6) {
            0 => step.header("accept", b.word(ACCEPTS)),
            1 | 2 => step.header(
                "accept",
                &format!(
                    "{aggregated}{}",
                    b.sometimes(2, &[",application/json", ";profile=nopeer"])
                ),
            ),
            _ => step,
        };
        b.push(step);
    }
}

/// A request that succeeds and changes nothing.
fn plain(b: &mut Builder, object: &Value, with_body: bool) -> Step {
    let path = b.path_of(object);
    let labels = json!({"metadata": {"labels": {"tier": "a"}}});
    let patch = Step::new("patch", "PATCH", &path);
    let step = match b.below(if with_body { 9 } else { 13 }) {
        0..3 => b.create(&b.instantiate(&b.target.samples[0], "b")),
        3 | 4 => Step::new("update", "PUT", &path).json(edited(
            object,
            &[Edit::set("metadata resourceVersion", "$rv")],
        )),
        5 => patch.body(b.word(&[MERGE_PATCH, STRATEGIC_PATCH]), Body::Value(labels)),
        6 if b.one_in(2) => patch.body(
            JSON_PATCH,
            Body::Value(json!([{"op": "add", "path": "/metadata/labels/tier", "value": "a"}])),
        ),
        6 | 7 => Step::new("apply", "PATCH", &path)
            .param("fieldManager=one")
            .body(APPLY_PATCH, Body::Value(object.clone())),
        // Kubernetes ignores `dryRun` in the query of a delete with a body, so the object must not exist.
        8 if with_body => Step::new("delete", "DELETE", &format!("{path}-none"))
            .json(json!({"apiVersion": "v1", "kind": "DeleteOptions"})),
        8 | 9 => Step::new("delete", "DELETE", &path),
        10 => return b.select("list", "GET", ""),
        _ => return Step::new("get", "GET", &path).about(&path),
    };
    step.about(&path).param("dryRun=All")
}

/// Changes the type, the identity or the spelling of the body.
fn odd_body(b: &mut Builder, step: Step) -> Step {
    let Body::Value(value @ Value::Object(_)) = &step.body else {
        return step;
    };
    let is_patch = step.method == "PATCH";
    let json = value.to_string();
    let yaml = api::wire::yaml::write(value).replace("$rv", "'$rv'");
    let as_yaml = |step: Step, text: String| match is_patch {
        true => Step {
            body: Body::Text(text),
            ..step
        },
        false => step.body(YAML, Body::Text(text)),
    };
    let edit = match b.below(24) {
        0 => Edit::remove("kind"),
        1 => Edit::remove("apiVersion"),
        2 => Edit::set(
            "kind",
            b.word(&["Other", "ConfigMap", "Status", "Deployment", ""]),
        ),
        3 => Edit::set(
            "apiVersion",
            b.word(&["v2", "v1", "apps/v1", "a/b/c", "none.test/v1", ""]),
        ),
        4 => Edit::set(
            "metadata name",
            format!("{}x", text(&value["metadata"]["name"])),
        ),
        5 => Edit::set("metadata namespace", "other"),
        6 | 7 => Edit::set(
            b.word(&[
                "unknown",
                "metadata unknown",
                "Kind",
                "metadata Labels",
                "spec unknown",
            ]),
            "a",
        ),
        8 => Edit::set(
            b.word(&[
                "metadata labels",
                "metadata labels a",
                "metadata generation",
                "metadata creationTimestamp",
                "spec",
            ]),
            [json!(1.5), json!("a"), json!([1]), json!(true)][b.below(4)].clone(),
        ),
        9 => Edit::set(
            "metadata managedFields",
            [json!([]), json!([{}]), json!([{"manager": "a"}])][b.below(3)].clone(),
        ),
        choice => {
            let step = step
                .clone()
                .param(b.sometimes(2, &["fieldValidation=Strict", "fieldValidation=Ignore"]));
            let twice = json.replacen("\"labels\":{", "\"labels\":{\"a\":\"1\",\"a\":\"2\",", 1);
            let label =
                |lines: &str| yaml.replacen("  labels:\n", &format!("  labels:\n    {lines}\n"), 1);
            return match choice {
                10 | 11 => Step {
                    body: Body::Text(twice),
                    ..step
                },
                12 => Step {
                    body: Body::Text(format!("{json}{}", b.word(&["\n", "{}", "a"]))),
                    ..step
                },
                13 => Step {
                    body: Body::Text(format!("{}{json}", b.word(&["\u{feff}", " \n", "# a\n"]))),
                    ..step
                },
                14 => Step {
                    body: Body::Text(json.chars().take(b.below(json.len())).collect()),
                    ..step
                },
                15 => Step {
                    body: Body::Text(yaml),
                    ..step
                },
                16 => as_yaml(step, json),
                17 => as_yaml(
                    step,
                    format!(
                        "{}{yaml}{}",
                        b.word(&["---\n", "# a\n", "%YAML 1.1\n---\n", "\u{feff}"]),
                        b.word(&["", "---\na: b\n", "...\n", "---\n[\n"])
                    ),
                ),
                18 if !is_patch => step.body(PROTOBUF, Body::Value(value.clone())),
                _ => as_yaml(
                    step,
                    label(b.word(&[
                        "a: b\n    a: c",
                        "a: yes",
                        "a: 1",
                        "1: a",
                        "a: ~",
                        "a: &x b\n    b: *x",
                        "a: *x",
                        "<<: {a: b}",
                        "a: !!str 1",
                        "a: !!binary YQ==",
                        "a: 2001-02-03",
                        "a: >-\n      b",
                        "a: 'b'  # c",
                        "a:\tb",
                        "? a\n    : b",
                        "a: \"\\x41\"",
                    ])),
                ),
            };
        }
    };
    let body = Body::Value(edited(value, std::slice::from_ref(&edit)));
    let step = Step {
        body,
        edits: vec![edit],
        ..step
    };
    step.param(b.sometimes(3, &["fieldValidation=Strict", "fieldValidation=Ignore"]))
}

/// A random method on a path near the object's.
fn route(b: &mut Builder, object: &Value) -> Step {
    let (path, name) = (b.path_of(object), text(&object["metadata"]["name"]));
    let prefix = group_version_path(&b.target.api_version);
    let plural = &b.target.plural;
    let other_scope = match b.target.namespaced {
        true => format!("{prefix}/{plural}"),
        false => format!("{prefix}/namespaces/{}/{plural}", b.name),
    };
    let path = match b.below(14) {
        0 => path,
        1 => b.collection.clone(),
        2 => format!("{path}/"),
        3 => format!("{}/", b.collection),
        4 | 5 => format!(
            "{path}/{}",
            b.word(&["status", "scale", "none", "status/a"])
        ),
        6 => format!(
            "{path}{}",
            b.word(&["-none", "%25", "%20a", "-none/status"])
        ),
        7 | 8 => other_scope,
        9 => format!("{other_scope}/{name}"),
        10 => format!("{}/{name}", b.target.collection(b.word(&["none", "No_ne"]))),
        11 => b.target.collection(b.word(&["none", "No_ne"])),
        12 => path.replacen(&prefix, &format!("{prefix}9"), 1),
        _ => path.replacen(
            &format!("/{plural}/"),
            &format!("/{}/", b.target.kind.to_lowercase()),
            1,
        ),
    };
    let method = b.word(&[
        "GET", "GET", "POST", "PUT", "PATCH", "DELETE", "HEAD", "OPTIONS",
    ]);
    let step = Step::new("route", method, &path).about(&b.path_of(object));
    let step = step
        .param("dryRun=All")
        .param(&format!("labelSelector=episode={}", b.name));
    match method {
        "POST" | "PUT" => step.json(object.clone()),
        "PATCH" => step.body(MERGE_PATCH, Body::Value(json!({}))),
        _ => step,
    }
}
