//! Replay of the scenarios in this directory against the responses that kube-apiserver gave to them.
//!
//! `NAME.yaml` has `templates` and `steps`; `NAME.json` has the responses, and is rewritten by running the tests with
//! `PINTLE_RECORD=1` and `PINTLE_KUBE_APISERVER` set. A step has these keys, or gets them from the template in `use`:
//!
//! | key | meaning |
//! |---|---|
//! | `post`, `patch`, `delete` | the path; a patch is a JSON merge patch |
//! | `body`, `with`, `at` | `with` is merged into `body` at the JSON pointer `at` |
//! | `case` | replaces `$case` in the step |
//! | `as` | the user, if not `admin` |
//! | `wait` | the step depends on an earlier one taking effect, so it is retried |
//! | `unordered` | Kubernetes reports the causes and warnings in random order |
//! | `show` | JSON pointers to the parts of a returned object to compare |

use std::fs;
use std::path::Path;
use std::time::Duration;

use api::unstructured::{items, map, text};
use serde_json::{Map, Value, json};

use crate::support::{Client, is_real};

/// Runs a scenario, and panics with all responses that differ.
pub(super) async fn run(client: &Client, name: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/server/policy")
        .join(name);
    let (source, recorded) = (path.with_extension("yaml"), path.with_extension("json"));
    let scenario = api::wire::yaml::read_any(&fs::read(source).unwrap())
        .unwrap()
        .value;
    let steps = items(&scenario["steps"])
        .iter()
        .map(|step| expand(step, &scenario["templates"]));
    if is_real() && std::env::var_os("PINTLE_RECORD").is_some() {
        let mut lines = Vec::new();
        for step in steps {
            if step["wait"] == true {
                tokio::time::sleep(Duration::from_secs(3)).await;
            }
            lines.push(send(client, &step).await.to_string());
        }
        return fs::write(recorded, format!("[\n{}\n]\n", lines.join(",\n"))).unwrap();
    }
    let expected: Vec<Value> = serde_json::from_slice(&fs::read(recorded).unwrap()).unwrap();
    assert_eq!(
        steps.len(),
        expected.len(),
        "{name} has to be recorded again"
    );
    let mut differences = Vec::new();
    for (step, expected) in steps.zip(expected) {
        let mut actual = send(client, &step).await;
        if step["wait"] == true && actual != expected {
            harness::eventually_async(Duration::from_secs(30), async || {
                actual = send(client, &step).await;
                actual == expected
            })
            .await;
        }
        if actual != expected {
            differences.push(format!("expected {expected}\n  actual {actual}"));
        }
    }
    assert!(
        differences.is_empty(),
        "{name}:\n{}",
        differences.join("\n\n")
    );
}

fn expand(step: &Value, templates: &Value) -> Value {
    let fields = map(&templates[text(&step["use"])]).chain(map(step));
    let mut step: Value = fields
        .map(|(key, value)| (key.clone(), value.clone()))
        .collect();
    if let Some(with) = step.get("with").cloned() {
        let pointer = format!("/body{}", text(&step["at"]));
        merge(step.pointer_mut(&pointer).unwrap(), with);
    }
    serde_json::from_str(&step.to_string().replace("$case", text(&step["case"]))).unwrap()
}

/// Unlike a merge patch, this keeps nulls.
fn merge(into: &mut Value, value: Value) {
    match value {
        Value::Object(fields) if into.is_object() => {
            fields
                .into_iter()
                .for_each(|(key, value)| merge(&mut into[key], value));
        }
        value => *into = value,
    }
}

/// Sends the request of a step, and returns what is compared of the response.
async fn send(client: &Client, step: &Value) -> Value {
    let client = client.with_token(step["as"].as_str().unwrap_or("admin"));
    let response = match (step["post"].as_str(), step["patch"].as_str()) {
        (Some(path), _) => client.post(path, &step["body"]).await,
        (_, Some(path)) => client.patch(path, "merge", &step["body"]).await,
        _ => client.delete(text(&step["delete"])).await,
    };
    let label = Vec::from_iter(
        ["use", "case", "name"]
            .iter()
            .filter_map(|key| step[key].as_str()),
    );
    let mut seen = json!({"at": label.join(": "), "code": response.code});
    let (mut warnings, mut causes) = (
        response.warnings(),
        items(&response.json["details"]["causes"]).to_vec(),
    );
    if step["unordered"] == true {
        warnings.sort();
        causes.sort_by_key(Value::to_string);
    }
    if !warnings.is_empty() {
        seen["warnings"] = warnings.into();
    }
    if response.code >= 400 {
        seen["reason"] = response.json["reason"].clone();
        // The message of field errors only repeats them.
        if causes
            .first()
            .is_none_or(|cause| cause.get("field").is_none())
        {
            seen["message"] = response.message().into();
        }
        seen["causes"] = causes.into();
    } else if let Some(pointers) = step["show"].as_array() {
        let part = |pointer: &str| {
            (
                pointer.to_owned(),
                response.json.pointer(pointer).cloned().into(),
            )
        };
        seen["shown"] = pointers
            .iter()
            .map(text)
            .map(part)
            .collect::<Map<_, _>>()
            .into();
    }
    seen
}
