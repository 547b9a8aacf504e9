//! Validation of custom resources against their CRD's OpenAPI v3 schema.

mod compile;
mod correlate;
mod format;
mod number;
mod run;

use serde_json::Value;

pub use self::correlate::Correlation;
use super::schema::{SchemaError, version};
use crate::status::field::{Error, Path};

/// A schema made ready to check many objects.
#[derive(Clone, Debug)]
pub struct Validator {
    node: compile::Node,
}

impl Validator {
    /// Of a schema in the notation of `openAPIV3Schema`; `null` takes everything.
    ///
    /// # Errors
    ///
    /// If it nests too deeply.
    pub fn new(open_api: &Value) -> Result<Self, SchemaError> {
        let node =
            compile::Node::new(open_api, 0).ok_or_else(|| SchemaError::TooDeep(String::new()))?;
        Ok(Self { node })
    }

    /// Of the schema of one version of a definition.
    ///
    /// # Errors
    ///
    /// If there is no such version, or if its schema nests too deeply.
    pub fn of_version(definition: &Value, name: &str) -> Result<Self, SchemaError> {
        let declared =
            version(definition, name).ok_or_else(|| SchemaError::NoVersion(name.into()))?;
        Self::new(&declared["schema"]["openAPIV3Schema"])
            .map_err(|_| SchemaError::TooDeep(name.into()))
    }

    /// What is wrong with a new object, with Kubernetes' messages; errors of one object stand in the order of
    /// its fields, where upstream's order is that of Go's maps.
    #[must_use]
    pub fn validate(&self, object: &Value) -> Vec<Error> {
        run::run(&self.node, object, None)
    }

    /// What is wrong with an object that replaces another one. What is wrong with parts that did not
    /// change is not reported (`CRDValidationRatcheting`).
    #[must_use]
    pub fn validate_update(&self, object: &Value, old: &Value) -> Vec<Error> {
        run::run(&self.node, object, Some(old))
    }

    /// Validates an update through the `status` subresource, for which only the schema of `status` applies.
    #[must_use]
    pub fn validate_status(&self, object: &Value, old: &Value) -> Vec<Error> {
        let (Some(node), Some(status)) = (self.node.properties.get("status"), object.get("status"))
        else {
            return Vec::new();
        };
        below(
            &Path::new("status"),
            run::run(node, status, old.get("status")),
        )
    }

    /// Correlates an updated object with the one that it replaces.
    #[must_use]
    pub fn correlate<'a>(&'a self, object: &'a Value, old: &'a Value) -> Correlation<'a> {
        Correlation::new(&self.node, object, old)
    }

    /// Validates a new value that lies at `path`.
    pub(super) fn validate_at(&self, value: &Value, path: &Path<'_>) -> Vec<Error> {
        below(path, self.validate(value))
    }
}

/// What is wrong with an object by the schema of one version; for many objects, keep a [`Validator`].
///
/// # Errors
///
/// If there is no such version, or if its schema nests too deeply.
pub fn validate_value(
    definition: &Value,
    version: &str,
    object: &Value,
) -> Result<Vec<Error>, SchemaError> {
    Ok(Validator::of_version(definition, version)?.validate(object))
}

/// Whether a format is checked for values of a type, which may be empty.
pub(super) fn is_recognized_format(of: &str, format: &str) -> bool {
    format::applies(&[if of.is_empty() { "string" } else { of }.into()], format)
}

/// Prefixes the paths of errors.
fn below(path: &Path<'_>, mut errors: Vec<Error>) -> Vec<Error> {
    for error in &mut errors {
        error.path = match error.path.as_str() {
            "<nil>" => path.to_string(),
            inner => format!("{path}.{inner}"),
        };
    }
    errors
}

#[cfg(test)]
mod tests;
