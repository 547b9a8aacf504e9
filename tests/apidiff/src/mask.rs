//! Masks what differs between two runs of the same server. This is the only such list.
//!
//! | what | becomes |
//! |---|---|
//! | an object's resourceVersion or UID | the number of the step that first returned it, so equality is still compared |
//! | the resourceVersion of a list or bookmark, in a message, or in a continue token | `<rv>` |
//! | the current time, and ages in tables | `<now>`, `<age>` |
//! | generated names, ClusterIPs, node ports, tokens, the server's port, Go pointers | a placeholder |
//! | the order of causes, warnings, reviewed rules and custom resources in discovery (Go's map order), and of managedFields (by the second) | sorted |
//! | the place in a list of an object that the server has named by a random UID, such as a LimitRange without a name | the first |
//! | in errors, the index of a template's volume, and which undeclared field is found first (Go's map order) | a placeholder |
//! | periodic bookmarks; whether a CRD's deletion ends within its first second; the leading slash of a continue key | dropped |
//! | the objects of other episodes in discovery | dropped |
//! | `Date`, `ETag`, and the framing of the body | dropped |

use std::collections::HashMap;
use std::sync::LazyLock;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use regex::{Captures, Regex};
use serde_json::{Map, Value};

use crate::target::text;

const DROPPED_HEADERS: [&str; 5] = [
    "connection",
    "content-length",
    "date",
    "etag",
    "transfer-encoding",
];

/// Patterns in any string, and their replacements.
const PATTERNS: [(&str, &str); 12] = [
    (r"-gen-[a-z0-9]{5}", "-gen-<random>"),
    (r"kube-api-access-[a-z0-9]{5}", "kube-api-access-<random>"),
    (r"10\.96\.[0-9]+\.[0-9]+", "<cluster-ip>"),
    (r"eyJ[[:word:]-]+\.[[:word:]-]+\.[[:word:]-]+", "<token>"),
    (r"127\.0\.0\.1:[0-9]+", "127.0.0.1:<port>"),
    (r"0x[0-9a-f]{8,}", "<pointer>"),
    (
        r"(ResourceVersion in (?:the precondition|record) \(|[Rr]esource ?[Vv]ersion(?: in [a-z ]+)?: |current: )[0-9]+",
        "$1<rv>",
    ),
    (r#"([rR]esourceVersion\\*"?: ?\\*")[0-9]+"#, "$1<rv>"),
    (
        r"(spec\.template\.spec\.volumes)\[[0-9]+\](\.name|\.persistentVolumeClaim)",
        "$1[<index>]$2",
    ),
    (
        r"(?s)\): (errors:)?[^)]*field not declared in schema.*",
        "): <undeclared field>",
    ),
    (r"(too old resource version: <rv>) \([0-9]+\)", "$1 (<rv>)"),
    (r#"([: ])3[0-2][0-9]{3}([/:,}\n]|$)"#, "$1<node-port>$2"),
];
const UID: &str = r"[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}";
/// Samples have times in 2001, and on [`SAMPLE_DATE`].
const TIME: &str = r"20[2-9][0-9]-[0-9]{2}-[0-9]{2}[T ][0-9:.]{8,}Z?";
const SAMPLE_DATE: &str = "2026-01-02";
const AGE: &str = r"(^|\()([0-9]+[yd]([0-9]+[dh])?|([0-9]+m)?[0-9]+s)($| ago)";

struct Regexes {
    /// Matches if any of the others but `age` does.
    any: Regex,
    patterns: Vec<(Regex, &'static str)>,
    uid: Regex,
    time: Regex,
    age: Regex,
}

static REGEXES: LazyLock<Regexes> = LazyLock::new(|| {
    let compile = |pattern: &str| Regex::new(pattern).expect("the patterns are valid");
    let all: Vec<&str> = PATTERNS
        .iter()
        .map(|(pattern, _)| *pattern)
        .chain([UID, TIME])
        .collect();
    Regexes {
        any: compile(&all.join("|")),
        patterns: PATTERNS
            .iter()
            .map(|(pattern, mask)| (compile(pattern), *mask))
            .collect(),
        uid: compile(UID),
        time: compile(TIME),
        age: compile(AGE),
    }
});

/// Masks the responses of one episode on one server.
pub(crate) fn mask(responses: &mut [Value]) {
    let mut masker = Masker::default();
    for (step, response) in responses.iter_mut().enumerate() {
        masker.step = step;
        if let Some(headers) = response["headers"].as_object_mut() {
            headers.retain(|name, _| !DROPPED_HEADERS.contains(&&**name));
            for (name, values) in headers {
                if name == "audit-id" || name.ends_with("-uid") {
                    *values = "<uid>".into();
                }
                masker.value(name, values);
            }
        }
        if let Some(events) = response["body"].as_array_mut() {
            events.retain(|event| {
                event["type"] != "BOOKMARK"
                    || event["object"].to_string().contains("initial-events-end")
            });
        }
        masker.value("", &mut response["body"]);
    }
}

#[derive(Default)]
struct Masker {
    step: usize,
    /// The step in which each resourceVersion and UID first appeared.
    seen: HashMap<String, usize>,
}

impl Masker {
    fn value(&mut self, key: &str, value: &mut Value) {
        match value {
            Value::Object(map) => self.object(key, map),
            Value::Array(items) => {
                if key == "groups" || key == "items" {
                    items.retain(|item| !is_episode_group(item));
                }
                for item in items.iter_mut() {
                    self.value(key, item);
                }
                match key {
                    "causes" | "warning" => items.sort_by_cached_key(Value::to_string),
                    "resources"
                        if items
                            .iter()
                            .any(|resource| resource.to_string().contains("gadgets")) =>
                    {
                        items.sort_by_cached_key(Value::to_string);
                    }
                    "items" | "rows" => items.sort_by_cached_key(order_of_random_names),
                    "managedFields" => items.sort_by_cached_key(|entry| {
                        ["operation", "manager", "apiVersion", "subresource"]
                            .map(|key| text(&entry[key]).to_owned())
                    }),
                    _ => {}
                }
            }
            Value::String(string) => {
                if key == "cells" {
                    *string = REGEXES.age.replace(string, "$1<age>$5").into_owned();
                }
                if let Some(masked) = self.string(string) {
                    *string = masked;
                }
            }
            Value::Number(port) if matches!(key, "nodePort" | "healthCheckNodePort") => {
                // A dry run counts up from the end of the range.
                if matches!(port.as_u64(), Some(30000..33000)) {
                    *value = "<node-port>".into();
                }
            }
            _ => {}
        }
    }

    fn object(&mut self, key: &str, map: &mut Map<String, Value>) {
        if key == "metadata" {
            let is_object = map.get("name").is_some_and(|name| name != "");
            if let Some(Value::String(version)) = map
                .get_mut("resourceVersion")
                .filter(|version| *version != "")
            {
                *version = if is_object {
                    self.label("rv", version)
                } else {
                    "<rv>".to_owned()
                };
            }
            if let Some(token) = map.get_mut("continue") {
                decode_continue(token);
            }
        }
        if map.get("kind").is_some_and(|kind| kind == "Status") {
            remove_causes_from_message(map);
        }
        if key == r#"k:{"type":"Terminating"}"# {
            map.remove("f:lastTransitionTime");
        }
        if key == "status" {
            for list in ["resourceRules", "nonResourceRules"] {
                if let Some(Value::Array(rules)) = map.get_mut(list) {
                    rules.sort_by_cached_key(Value::to_string);
                }
            }
        }
        for (key, value) in map.iter_mut() {
            self.value(key, value);
        }
        // The keys of managedFields contain the names of list items.
        if key.starts_with("f:") && map.keys().any(|key| key.contains("kube-api-access-")) {
            let entries = std::mem::take(map).into_iter();
            *map = entries
                .map(|(key, value)| (self.string(&key).unwrap_or(key), value))
                .collect();
        }
    }

    fn string(&mut self, string: &str) -> Option<String> {
        if string.len() < 9 || !REGEXES.any.is_match(string) {
            return None;
        }
        let string = REGEXES
            .uid
            .replace_all(string, |uid: &Captures| self.label("uid", &uid[0]));
        let now = |time: &Captures| {
            (if time[0].starts_with(SAMPLE_DATE) {
                &time[0]
            } else {
                "<now>"
            })
            .to_owned()
        };
        let mut string = REGEXES.time.replace_all(&string, now).into_owned();
        if string.len() >= 9 {
            for (pattern, mask) in &REGEXES.patterns {
                string = pattern.replace_all(&string, *mask).into_owned();
            }
        }
        Some(string)
    }

    fn label(&mut self, what: &str, value: &str) -> String {
        let step = self.seen.entry(value.to_owned()).or_insert(self.step);
        format!("<{what} of step {step}>")
    }
}

/// Sorts the objects or table rows whose name is a masked UID before the others, which keep their order.
fn order_of_random_names(item: &Value) -> (bool, Option<String>) {
    let name = text(
        item.pointer("/cells/0")
            .unwrap_or(&item["metadata"]["name"]),
    );
    let random = name.starts_with("<uid of").then(|| name.to_owned());
    (random.is_none(), random)
}

/// Whether this is an API group in discovery that an episode's CRD or APIService added.
fn is_episode_group(group: &Value) -> bool {
    let name = group.get("name").unwrap_or(&group["metadata"]["name"]);
    group["metadata"]["uid"].is_null() && text(name).ends_with(".example.test")
}

fn decode_continue(token: &mut Value) {
    let bytes = URL_SAFE_NO_PAD.decode(text(token)).unwrap_or_default();
    if let Ok(Value::Object(mut fields)) = serde_json::from_slice(&bytes) {
        fields
            .entry("rv")
            .and_modify(|version| *version = "<rv>".into());
        // The key has a leading slash if the page came from the watch cache.
        fields
            .entry("start")
            .and_modify(|key| *key = text(key).trim_start_matches('/').into());
        *token = fields.into();
    }
}

/// A message repeats the causes in their order.
fn remove_causes_from_message(status: &mut Map<String, Value>) {
    let causes = status
        .get("details")
        .map_or(&[][..], |details| crate::target::items(&details["causes"]));
    let mut causes: Vec<String> = (causes.iter().filter(|cause| cause["field"].is_string()))
        .map(|cause| format!("{}: {}", text(&cause["field"]), text(&cause["message"])))
        .collect();
    causes.sort_by_key(|cause| std::cmp::Reverse(cause.len()));
    if let Some(Value::String(message)) = status.get_mut("message") {
        for cause in causes {
            *message = message.replace(&cause, "<cause>");
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::mask;

    #[test]
    fn a_random_name_has_one_place_in_a_list() {
        let masked = |names: [&str; 3]| {
            let items = names.map(|name| json!({"metadata": {"name": name}}));
            let mut responses = [json!({"body": {"items": items}})];
            mask(&mut responses);
            responses
        };
        assert_eq!(
            masked(["00000000-0000-4000-8000-000000000000", "e-1", "e-2"]),
            masked(["e-1", "e-2", "ffffffff-0000-4000-8000-000000000000"])
        );
    }
}
