//! A change of one field, and its spelling as a JSON patch or a merge patch.

use serde_json::{Value, json};

/// Sets or removes the value at a path of keys and list indices.
#[derive(Clone, Debug)]
pub(crate) struct Edit {
    pub(crate) path: Vec<String>,
    pub(crate) value: Option<Value>,
}

impl Edit {
    /// Sets the value at a path like `metadata labels app`.
    pub(crate) fn set(path: &str, value: impl Into<Value>) -> Self {
        Self {
            path: path.split(' ').map(str::to_owned).collect(),
            value: Some(value.into()),
        }
    }

    pub(crate) fn remove(path: &str) -> Self {
        Self {
            value: None,
            ..Self::set(path, Value::Null)
        }
    }

    /// Creates missing objects on the way. An edit in a list item that does not exist does nothing.
    pub(crate) fn apply(&self, object: &mut Value) {
        self.apply_at(&self.path, object);
    }

    /// The operation that makes this edit to `before`.
    pub(crate) fn json_patch(&self, before: &Value) -> Value {
        let escape = |key: &String| format!("/{}", key.replace('~', "~0").replace('/', "~1"));
        let path: String = self.path.iter().map(escape).collect();
        match &self.value {
            None => json!({"op": "remove", "path": path}),
            Some(value) if before.pointer(&path).is_some() => {
                json!({"op": "replace", "path": path, "value": value})
            }
            Some(value) => json!({"op": "add", "path": path, "value": value}),
        }
    }

    /// Adds this edit to a merge patch. `after` is the edited object: the outermost list is copied from it.
    pub(crate) fn add_to_merge_patch(&self, after: &Value, patch: &mut Value) {
        let (mut value, mut path) = (after, Vec::new());
        for key in &self.path {
            if value.is_array() {
                break;
            }
            value = &value[key];
            path.push(key.clone());
        }
        let value = Some(value.clone());
        Self { path, value }.apply(patch);
    }

    fn apply_at(&self, path: &[String], value: &mut Value) {
        let Some((key, rest)) = path.split_first() else {
            *value = self.value.clone().unwrap_or_default();
            return;
        };
        let index = key.parse::<usize>().ok();
        if value.is_null() && index.is_none() {
            *value = json!({});
        }
        let removes = rest.is_empty() && self.value.is_none();
        match (value, index) {
            (Value::Object(map), _) if removes => drop(map.remove(key)),
            (Value::Object(map), _) => self.apply_at(rest, map.entry(key).or_insert(Value::Null)),
            (Value::Array(items), Some(at)) if at < items.len() && removes => {
                drop(items.remove(at))
            }
            (Value::Array(items), Some(at)) if at < items.len() => {
                self.apply_at(rest, &mut items[at])
            }
            (Value::Array(items), Some(_)) if rest.is_empty() => items.extend(self.value.clone()),
            _ => {}
        }
    }
}

impl std::fmt::Display for Edit {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.value {
            Some(value) => write!(out, "{}={value}", self.path.join(".")),
            None => write!(out, "remove {}", self.path.join(".")),
        }
    }
}

/// A copy of the object with the edits applied.
pub(crate) fn edited(object: &Value, edits: &[Edit]) -> Value {
    let mut object = object.clone();
    for edit in edits {
        edit.apply(&mut object);
    }
    object
}
