//! Equality of merge keys and scalars in a strategic merge patch, matching Go's `==` on interface values.

use serde_json::Value;

use crate::go::{self, Num};
use crate::patch::PatchError;

/// A scalar as a lookup key.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Identity {
    Null,
    Bool(bool),
    Int(i64),
    Float(u64),
    Text(Box<str>),
}

impl Identity {
    /// The key of a scalar. Objects and lists fail, as in Kubernetes.
    pub(super) fn of(value: &Value) -> Result<Self, PatchError> {
        Ok(match value {
            Value::Null => Self::Null,
            Value::Bool(value) => Self::Bool(*value),
            Value::Number(number) => match go::num(number) {
                Num::Int(int) => Self::Int(int),
                Num::Float(float) => Self::Float(float.to_bits()),
            },
            Value::String(text) => Self::Text(text.as_str().into()),
            other => {
                return Err(PatchError::Failed(format!(
                    "runtime error: hash of unhashable type {}",
                    go::type_name(other)
                )));
            }
        })
    }
}
