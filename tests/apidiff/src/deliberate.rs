//! The deliberate differences from Kubernetes, which are removed from both responses. docs/reference/differences.md explains each.

use std::collections::{BTreeMap, HashSet};
use std::sync::LazyLock;

use regex::Regex;
use serde_json::Value;

use crate::target::{items, text};

/// Removes from a response what Pintle does not copy.
pub(crate) fn remove(response: &mut Value) {
    unenforced_warnings(&mut response["headers"]);
    annotation_key_order(&mut response["body"]);
    invalid_version(response);
    match &mut response["body"] {
        Value::Array(events) => {
            for object in events
                .iter_mut()
                .filter_map(|event| event.get_mut("object"))
            {
                column_descriptions(object);
            }
        }
        body => {
            column_descriptions(body);
            build_information(body);
            patched_object(body);
            causes(body);
        }
    }
}

/// Pintle warns of fields that it stores but does not act on.
fn unenforced_warnings(headers: &mut Value) {
    if let Some(Value::Array(warnings)) = headers.get_mut("warning") {
        warnings.retain(|warning| !text(warning).contains(" is not enforced by Pintle: "));
    }
    if let Some(headers) = headers.as_object_mut() {
        headers.retain(|_, values| !items(values).is_empty());
    }
}

/// A get or watch with an invalid resource version is a bad request since Kubernetes 1.38, and an internal error before.
fn invalid_version(response: &mut Value) {
    let message = text(&response["body"]["message"]);
    if response["code"] == 400 && message.starts_with("resourceVersion: Invalid value: ") {
        response["code"] = 500.into();
        response["body"]["code"] = 500.into();
        if let Some(status) = response["body"].as_object_mut() {
            status.remove("reason");
        }
    }
}

/// The descriptions of table columns are in our own words.
fn column_descriptions(table: &mut Value) {
    let columns = table
        .get_mut("columnDefinitions")
        .and_then(Value::as_array_mut);
    for column in columns
        .into_iter()
        .flatten()
        .filter_map(Value::as_object_mut)
    {
        column.remove("description");
    }
}

/// `/version` describes Pintle's build.
fn build_information(version: &mut Value) {
    if let Some(fields) = version
        .as_object_mut()
        .filter(|fields| fields.contains_key("gitVersion"))
    {
        for field in [
            "buildDate",
            "compiler",
            "gitCommit",
            "gitTreeState",
            "gitVersion",
            "goVersion",
            "platform",
        ] {
            fields
                .entry(field)
                .and_modify(|value| *value = "<build>".into());
        }
    }
}

/// The error of a patch whose result cannot be decoded quotes that result, with sorted keys.
fn patched_object(status: &mut Value) {
    static QUOTED: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r#"Invalid value: "\{(\\.|[^"\\])*\}""#).expect("the pattern is valid")
    });
    if status
        .pointer("/details/causes/0/field")
        .is_some_and(|field| field == "patch")
    {
        for pointer in ["/message", "/details/causes/0/message"] {
            if let Some(Value::String(message)) = status.pointer_mut(pointer) {
                *message = QUOTED
                    .replace(message, "Invalid value: <object>")
                    .into_owned();
            }
        }
    }
}

/// Each cause is listed once, and quotes values as [`quoted_values`] describes.
fn causes(status: &mut Value) {
    let Some(Value::Array(causes)) = status.pointer_mut("/details/causes") else {
        return;
    };
    let mut seen = HashSet::new();
    causes.retain(|cause| seen.insert(cause.to_string()));
    let mut replaced = Vec::new();
    for message in causes
        .iter_mut()
        .filter_map(|cause| cause.get_mut("message"))
    {
        let plain = quoted_values(text(message));
        replaced.push((std::mem::replace(message, plain.clone().into()), plain));
    }
    if let Some(Value::String(message)) = status.get_mut("message") {
        for (quoted, plain) in replaced {
            *message = message.replacen(text(&quoted), &plain, 1);
        }
    }
}

/// An empty list or map is quoted as `null`, also in a diff, and the metadata of a review with sorted keys.
fn quoted_values(message: &str) -> String {
    let review = (message.strip_prefix("Invalid value: "))
        .and_then(|rest| rest.split_once(": must be empty"))
        .and_then(|(json, rest)| Some((serde_json::from_str::<Value>(json).ok()?, rest)));
    if let Some((metadata, rest)) = review {
        return format!("Invalid value: {metadata}: must be empty{rest}");
    }
    static EMPTY: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r#"(": ?|value: )(\[\]|\{\})"#).expect("the pattern is valid"));
    let message = EMPTY.replace_all(message, "${1}null");
    let Some((head, diff)) = message.split_once("\n@@") else {
        return message.into_owned();
    };
    // How often each line was added, less how often it was removed.
    let mut changes: BTreeMap<&str, i32> = BTreeMap::new();
    for (sign, line) in diff.lines().filter_map(|line| line.split_at_checked(1)) {
        *changes.entry(line).or_default() += i32::from(sign == "+") - i32::from(sign == "-");
    }
    changes.retain(|_, count| *count != 0);
    format!("{head} {changes:?}")
}

/// The JSON in the annotations of an `autoscaling/v1` HorizontalPodAutoscaler has sorted keys.
fn annotation_key_order(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(annotation_key_order),
        Value::Object(fields) => {
            for (key, value) in fields {
                let is_json = key.starts_with("autoscaling.alpha.kubernetes.io/");
                match is_json.then(|| serde_json::from_str(text(value))) {
                    Some(Ok(parsed)) => *value = parsed,
                    _ => annotation_key_order(value),
                }
            }
        }
        _ => {}
    }
}
