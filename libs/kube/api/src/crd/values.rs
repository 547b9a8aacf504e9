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

/// A compiled schema, for validating many objects.
#[derive(Clone, Debug)]
pub struct Validator {
    node: compile::Node,
}

impl Validator {
    /// Compiles an `openAPIV3Schema`; `null` accepts everything.
    ///
    /// # Errors
    ///
    /// If it nests too deeply.
    pub fn new(open_api: &Value) -> Result<Self, SchemaError> {
        let node =
            compile::Node::new(open_api, 0).ok_or_else(|| SchemaError::TooDeep(String::new()))?;
        Ok(Self { node })
    }

    /// Compiles the schema of a CRD version.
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

    /// Validates a new object, with Kubernetes' messages. Errors are in field order, where Kubernetes' order is random.
    #[must_use]
    pub fn validate(&self, object: &Value) -> Vec<Error> {
        run::run(&self.node, object, None)
    }

    /// Validates an update. Errors in unchanged values are not reported (`CRDValidationRatcheting`).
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
