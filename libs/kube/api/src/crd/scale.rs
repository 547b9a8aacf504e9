//! The `scale` subresource of custom resources.

#[cfg(test)]
mod tests;

use serde_json::{Map, Value, json};

use crate::unstructured::text;
use crate::wire::nesting::STORED_NESTING;

/// Kubernetes' sentinel for absent replicas, which shows whether the client set them.
const UNSET: i64 = i32::MIN as i64;

/// The field paths of a CRD version's `subresources.scale`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScalePaths {
    spec: Vec<String>,
    status: Vec<String>,
    selector: Option<Vec<String>>,
    shown: String,
}

/// Why an object has no scale, or why one cannot be put into it; a bad request, with Kubernetes' messages.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ScaleError {
    /// A field has an unexpected type.
    #[error("{path} accessor error: {value} is of the type {found}, expected {wanted}")]
    Type {
        /// The JSON path of the field.
        path: String,
        /// The value found at that path.
        value: String,
        /// Its type in Go.
        found: &'static str,
        /// The type that was expected.
        wanted: &'static str,
    },
    /// The `Scale` does not set the replicas.
    #[error("the spec replicas field {0:?} cannot be empty")]
    Empty(String),
}

impl ScalePaths {
    /// The paths of a CRD version, if it has the subresource.
    #[must_use]
    pub fn of_version(version: &Value) -> Option<Self> {
        let scale = version["subresources"]["scale"].as_object()?;
        let steps = |key: &str| {
            let path = scale.get(key).map(text).unwrap_or_default();
            let path = path.strip_prefix('.').unwrap_or(path);
            path.split('.').map(str::to_owned).collect::<Vec<_>>()
        };
        let selector = scale.get("labelSelectorPath").is_some_and(|it| it != "");
        Some(Self {
            spec: steps("specReplicasPath"),
            status: steps("statusReplicasPath"),
            selector: selector.then(|| steps("labelSelectorPath")),
            shown: text(&version["subresources"]["scale"]["specReplicasPath"]).into(),
        })
    }

    /// The path of the desired replica count.
    #[must_use]
    pub fn spec_replicas(&self) -> &[String] {
        &self.spec
    }

    pub(super) fn desired(&self, object: &Value) -> Result<i64, ScaleError> {
        Ok(number(object, &self.spec)?.unwrap_or(0))
    }

    pub(super) fn present(&self, object: &Value) -> Result<i64, ScaleError> {
        Ok(number(object, &self.status)?.unwrap_or(0))
    }

    pub(super) fn selector<'o>(&self, object: &'o Value) -> Result<Option<&'o str>, ScaleError> {
        match &self.selector {
            Some(path) => found_text(object, path),
            None => Ok(None),
        }
    }

    /// The object's `Scale` (`autoscaling/v1`), and whether its desired replica count is set.
    ///
    /// # Errors
    ///
    /// A field on one of the paths has an unexpected type.
    pub fn read(&self, object: &Value) -> Result<(Value, bool), ScaleError> {
        let desired = number(object, &self.spec)?;
        let current = number(object, &self.status)?;
        let selector = self.selector(object)?;
        let mut meta = Map::new();
        for key in [
            "name",
            "namespace",
            "uid",
            "resourceVersion",
            "creationTimestamp",
        ] {
            if let Some(value) = object["metadata"].get(key) {
                meta.insert(key.into(), value.clone());
            }
        }
        let mut scale = json!({
            "apiVersion": "autoscaling/v1",
            "kind": "Scale",
            "metadata": meta,
            "spec": {},
            "status": {"replicas": truncate_to_i32(current.unwrap_or(0))},
        });
        let replicas = truncate_to_i32(desired.unwrap_or(0));
        if replicas != 0 {
            scale["spec"]["replicas"] = replicas.into();
        }
        if let Some(selector) = selector.filter(|it| !it.is_empty()) {
            scale["status"]["selector"] = selector.into();
        }
        Ok((scale, desired.is_some()))
    }

    /// The `Scale` that a patch or update applies to: as [`Self::read`], but with a sentinel for absent replicas.
    ///
    /// # Errors
    ///
    /// As [`Self::read`].
    pub fn read_for_update(&self, object: &Value) -> Result<Value, ScaleError> {
        let (mut scale, current) = self.read(object)?;
        if !current {
            scale["spec"]["replicas"] = UNSET.into();
        }
        Ok(scale)
    }

    /// Copies the replica count of a `Scale` into the object, and its resource version as the precondition.
    ///
    /// # Errors
    ///
    /// The `Scale` still has the sentinel of [`Self::read_for_update`], or a parent of the field is not an object.
    pub fn write(&self, object: &mut Value, scale: &Value) -> Result<(), ScaleError> {
        let replicas = scale["spec"]["replicas"].as_i64().unwrap_or(0);
        if replicas == UNSET {
            return Err(ScaleError::Empty(self.shown.clone()));
        }
        let mut at = &mut *object;
        // A longer path makes an object that is refused for its depth anyway, and could overflow the stack before.
        for (depth, step) in self.spec.iter().enumerate().take(STORED_NESTING + 1) {
            let Value::Object(map) = at else {
                return Err(mismatch(&self.spec[..depth], at, "map[string]interface {}"));
            };
            at = map
                .entry(step.as_str())
                .or_insert_with(|| Value::Object(Map::new()));
        }
        *at = replicas.into();
        let version = text(&scale["metadata"]["resourceVersion"]);
        if !version.is_empty()
            && let Some(meta) = object.get_mut("metadata").and_then(Value::as_object_mut)
        {
            meta.insert("resourceVersion".into(), version.into());
        }
        Ok(())
    }
}

/// Truncates to 32 bits, as Go does.
#[allow(clippy::cast_possible_truncation, reason = "cut, as upstream does")]
fn truncate_to_i32(replicas: i64) -> i32 {
    replicas as i32
}

fn find<'o>(object: &'o Value, path: &[String]) -> Result<Option<&'o Value>, ScaleError> {
    let mut at = object;
    for (depth, step) in path.iter().enumerate() {
        match at {
            Value::Null => return Ok(None),
            Value::Object(map) => match map.get(step) {
                Some(value) => at = value,
                None => return Ok(None),
            },
            other => {
                let error = mismatch(&path[..=depth], other, "map[string]interface{}");
                return Err(error);
            }
        }
    }
    Ok(Some(at))
}

fn number(object: &Value, path: &[String]) -> Result<Option<i64>, ScaleError> {
    match find(object, path)? {
        None => Ok(None),
        Some(value) => match value.as_i64() {
            Some(number) => Ok(Some(number)),
            None => Err(mismatch(path, value, "int64")),
        },
    }
}

fn found_text<'o>(object: &'o Value, path: &[String]) -> Result<Option<&'o str>, ScaleError> {
    match find(object, path)? {
        None => Ok(None),
        Some(Value::String(text)) => Ok(Some(text)),
        Some(value) => Err(mismatch(path, value, "string")),
    }
}

fn mismatch(path: &[String], value: &Value, wanted: &'static str) -> ScaleError {
    let found = match value {
        Value::Null => "<nil>",
        Value::Bool(_) => "bool",
        Value::Number(number) if number.is_f64() => "float64",
        Value::Number(_) => "int64",
        Value::String(_) => "string",
        Value::Array(_) => "[]interface {}",
        Value::Object(_) => "map[string]interface {}",
    };
    ScaleError::Type {
        path: format!(".{}", path.join(".")),
        value: crate::go::plain(value),
        found,
        wanted,
    }
}
