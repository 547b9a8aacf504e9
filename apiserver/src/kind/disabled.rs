//! Drops the fields of disabled features. In a path, `*` stands for all items of a list or all entries of a map.

use serde_json::Value;

/// Removes the fields of each feature that the stored object, which may be null, does not use.
pub(super) fn drop_unused(features: &[&[&str]], new: &mut Value, old: &Value) {
    for paths in features {
        let paths = paths.iter().map(|path| path.trim_start_matches('/'));
        if !paths.clone().any(|path| is_set(old, path)) {
            paths.for_each(|path| remove(new, path));
        }
    }
}

fn is_set(value: &Value, path: &str) -> bool {
    match (path.split_once('/'), value) {
        (None, _) => !value[path].is_null(),
        (Some(("*", rest)), Value::Array(items)) => items.iter().any(|it| is_set(it, rest)),
        (Some(("*", rest)), Value::Object(map)) => map.values().any(|it| is_set(it, rest)),
        (Some((field, rest)), _) => value.get(field).is_some_and(|it| is_set(it, rest)),
    }
}

fn remove(value: &mut Value, path: &str) {
    match (path.split_once('/'), value) {
        (None, Value::Object(fields)) => drop(fields.remove(path)),
        (Some(("*", rest)), Value::Array(items)) => {
            items.iter_mut().for_each(|it| remove(it, rest));
        }
        (Some(("*", rest)), Value::Object(map)) => map.values_mut().for_each(|it| remove(it, rest)),
        (Some((field, rest)), Value::Object(fields)) => {
            if let Some(inner) = fields.get_mut(field) {
                remove(inner, rest);
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests;
