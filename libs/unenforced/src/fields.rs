//! Config fields without effect: those that deserialization skips.

use serde::de::DeserializeOwned;
use serde_ignored::Path;
use serde_json::Value;

use crate::{Rule, Warnings};

impl Warnings {
    /// Adds a warning for each field of `config` that `T` does not read, so that a field cannot be ignored by
    /// omission; `rules` say what happens instead. `prefix` is the path of `config` in its file, with a final dot.
    pub fn add_fields<T: DeserializeOwned>(
        &mut self,
        prefix: &str,
        config: &Value,
        rules: &[Rule],
    ) {
        let judge = |path: Path<'_>| {
            let (path, value) = locate(&path, config);
            if !matches!(path.as_str(), "apiVersion" | "kind") {
                self.add_skipped(prefix, &path, value, rules);
            }
        };
        // An invalid config is reported by the caller, which deserializes it for use.
        let _: Result<T, _> = serde_ignored::deserialize(config, judge);
    }

    fn add_skipped(&mut self, prefix: &str, path: &str, value: &Value, rules: &[Rule]) {
        let covers = |rule: &&Rule| {
            rule.names()
                .any(|name| name == path || is_below(path, name))
        };
        let mut names = rules.iter().flat_map(Rule::names);
        if let Some(rule) = rules.iter().find(covers) {
            if asks_for_more(value, rule) {
                self.add_field(format_args!("{prefix}{path}"), rule.instead);
            }
        } else if names.any(|name| is_below(name, path)) && (value.is_object() || value.is_null()) {
            for (key, value) in value.as_object().into_iter().flatten() {
                self.add_skipped(prefix, &format!("{path}.{key}"), value, rules);
            }
        } else {
            self.add_field(
                format_args!("{prefix}{path}"),
                "it is unknown or not implemented",
            );
        }
    }
}

fn is_below(path: &str, parent: &str) -> bool {
    path.strip_prefix(parent)
        .is_some_and(|rest| rest.starts_with('.'))
}

/// Whether a value is set, and to something other than what happens anyway. Go tools write unset fields as empty
/// values, and unset durations as `0s`.
fn asks_for_more(value: &Value, rule: &Rule) -> bool {
    match value {
        Value::Null => false,
        Value::String(text) => {
            !matches!(text.as_str(), "" | "0s") && rule.unless != Some(text.as_str())
        }
        Value::Array(items) => items.iter().any(|item| asks_for_more(item, rule)),
        Value::Object(fields) => fields.values().any(|field| asks_for_more(field, rule)),
        Value::Bool(_) | Value::Number(_) => rule.unless != Some(value.to_string().as_str()),
    }
}

/// The dotted form of a path, and the value there.
fn locate<'a>(path: &Path<'_>, root: &'a Value) -> (String, &'a Value) {
    match path {
        Path::Root => (String::new(), root),
        Path::Seq { parent, index } => {
            let (text, value) = locate(parent, root);
            (format!("{text}[{index}]"), &value[*index])
        }
        Path::Map { parent, key } => {
            let (text, value) = locate(parent, root);
            let dot = if text.is_empty() { "" } else { "." };
            (format!("{text}{dot}{key}"), &value[key])
        }
        Path::Some { parent }
        | Path::NewtypeStruct { parent }
        | Path::NewtypeVariant { parent } => locate(parent, root),
    }
}
