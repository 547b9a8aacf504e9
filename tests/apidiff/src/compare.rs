//! Compares the canonical responses of an episode, and gives each difference a signature to group it by.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use regex::Regex;
use serde_json::Value;

use crate::client::succeeded;
use crate::episode::Episode;
use crate::target::{items, text};
use crate::{deliberate, divergence, mask};

/// One way in which the responses to a step differ.
pub(crate) struct Difference {
    pub(crate) step: usize,
    pub(crate) signature: String,
    /// The values that differ.
    pub(crate) details: Vec<Detail>,
}

pub(crate) struct Detail {
    pub(crate) path: String,
    pub(crate) real: Option<Value>,
    pub(crate) ours: Option<Value>,
}

/// The result of one episode.
#[derive(Default)]
pub(crate) struct Comparison {
    pub(crate) differences: Vec<Difference>,
    /// The deliberate differences that were recognized, with their steps.
    pub(crate) deliberate: Vec<(usize, &'static str)>,
    /// Steps that were not compared, because an earlier write had left their object in different states.
    pub(crate) skipped: usize,
}

/// The responses without what is random or deliberately different.
pub(crate) fn canonical(mut responses: Vec<Value>) -> Vec<Value> {
    responses.iter_mut().for_each(deliberate::remove);
    mask::mask(&mut responses);
    responses
}

pub(crate) fn compare(episode: &Episode, real: &[Value], ours: &[Value]) -> Comparison {
    let mut comparison = Comparison::default();
    let mut diverged = BTreeSet::new();
    let all = real;
    for (at, (step, (real, ours))) in episode.steps.iter().zip(real.iter().zip(ours)).enumerate() {
        if real == ours {
            continue;
        }
        if diverged.contains(&step.object)
            || (step.object.is_empty() && step.method == "GET" && !diverged.is_empty())
        {
            comparison.skipped += 1;
            continue;
        }
        if let Some(name) = divergence::recognize(episode, at, all, ours) {
            comparison.deliberate.push((at, name));
            if step.writes() || step.method == "GET" {
                diverged.insert(&step.object);
            }
            continue;
        }
        let mut add = |signature: String, details| {
            comparison.differences.push(Difference {
                step: at,
                signature,
                details,
            })
        };
        if real["code"] != ours["code"] {
            let reason = gist(if succeeded(real) { ours } else { real });
            let signature = format!(
                "{}: code {}, ours {}: {reason}",
                step.verb, real["code"], ours["code"]
            );
            let (real, ours) = (Some(summary(real)), Some(summary(ours)));
            add(
                signature,
                vec![Detail {
                    path: "body".into(),
                    real,
                    ours,
                }],
            );
        } else {
            for detail in details("", real, ours, |key| key != "body") {
                let signature = match detail.path.starts_with(".headers.warning") {
                    true => format!("warning: {}", detail.gist()),
                    false => format!("{} {}", detail.path, detail.sides()),
                };
                add(signature, vec![detail]);
            }
            let mut body = details("", real, ours, |key| key == "body");
            // A message repeats its causes.
            body.sort_by_key(|detail| !detail.path.contains("causes"));
            if let Some(first) = body.first() {
                let signature = match succeeded(real) {
                    true => format!("{}: {} {}", step.verb, general(&first.path), first.sides()),
                    false => format!(
                        "{} {} {}: {}",
                        real["code"],
                        general(&first.path),
                        first.sides(),
                        first.gist()
                    ),
                };
                add(signature, body);
            }
        }
        if step.writes()
            && (succeeded(real) || succeeded(ours))
            && (real["code"] != ours["code"] || real["body"] != ours["body"])
        {
            diverged.insert(&step.object);
        }
    }
    comparison
}

impl Detail {
    fn sides(&self) -> &'static str {
        match (&self.real, &self.ours) {
            (Some(_), None) => "is missing",
            (None, Some(_)) => "is extra",
            _ => "differs",
        }
    }

    fn gist(&self) -> String {
        match self.real.as_ref().or(self.ours.as_ref()) {
            Some(Value::String(message)) => general(message.trim_start_matches("299 - \"")),
            Some(Value::Array(causes)) if !causes.is_empty() => cause(&causes[0]),
            Some(value) => cause(value),
            None => String::new(),
        }
    }
}

/// The leaves in which two objects differ, below the top-level keys that are `wanted`.
fn details(path: &str, real: &Value, ours: &Value, wanted: impl Fn(&str) -> bool) -> Vec<Detail> {
    let mut found = Vec::new();
    for key in keys(real, ours).into_iter().filter(|key| wanted(key)) {
        walk(
            &format!("{path}.{key}"),
            real.get(key),
            ours.get(key),
            &mut found,
        );
    }
    found
}

fn walk(path: &str, real: Option<&Value>, ours: Option<&Value>, found: &mut Vec<Detail>) {
    let detail = |real: Option<&Value>, ours: Option<&Value>| Detail {
        path: path.to_owned(),
        real: real.cloned(),
        ours: ours.cloned(),
    };
    match (real, ours) {
        _ if real == ours => {}
        (Some(real @ Value::Object(_)), Some(ours @ Value::Object(_))) => {
            found.extend(details(path, real, ours, |_| true))
        }
        (Some(Value::Array(real)), Some(Value::Array(ours)))
            if path.ends_with(".causes") || path.ends_with(".warning") =>
        {
            let missing = real.iter().find(|item| !ours.contains(item));
            let extra = ours.iter().find(|item| !real.contains(item));
            found.push(match (missing, extra) {
                (None, None) => detail(Some(&real.clone().into()), Some(&ours.clone().into())),
                _ => detail(missing, extra),
            });
        }
        (Some(Value::Array(real)), Some(Value::Array(ours))) => {
            for at in 0..real.len().max(ours.len()) {
                walk(&format!("{path}[{at}]"), real.get(at), ours.get(at), found);
            }
        }
        _ => found.push(detail(real, ours)),
    }
}

fn keys<'a>(real: &'a Value, ours: &'a Value) -> BTreeSet<&'a str> {
    let maps = real.as_object().into_iter().chain(ours.as_object());
    maps.flat_map(|map| map.keys().map(String::as_str))
        .collect()
}

/// The causes or message of a failure; of a success only the kind.
fn summary(response: &Value) -> Value {
    let body = &response["body"];
    let found = [&body["details"]["causes"], &body["message"], &body["kind"]]
        .into_iter()
        .find(|value| !value.is_null());
    found.unwrap_or(body).clone()
}

fn gist(response: &Value) -> String {
    let summary = summary(response);
    cause(items(&summary).first().unwrap_or(&summary))
}

fn cause(cause: &Value) -> String {
    match cause {
        Value::String(message) => general(message.trim_start_matches("299 - \"")),
        _ => general(&format!(
            "{} {}",
            text(&cause["field"]),
            text(&cause["reason"])
        )),
    }
}

/// The start of a message or path, without the names and numbers of one case.
fn general(message: &str) -> String {
    static PARTICULAR: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r#"^[A-Za-z0-9.]+ "[^"]*"|"[^"]*"|\[[^\]]*\]|e[0-9a-f]{10}|[0-9]+|\n"#)
            .expect("the pattern is valid")
    });
    PARTICULAR
        .replace_all(message, "_")
        .chars()
        .take(90)
        .collect()
}

#[cfg(test)]
mod tests;
