//! Toleration matching: whether a pod's toleration tolerates a node's taint.
//!
//! The types borrow their fields, so that typed and unstructured objects are matched without allocating.
//!
//! Source of the rules: k8s.io/api, `core/v1/toleration.go`.

#[cfg(test)]
mod tests;

use serde_json::Value;

use crate::unstructured::text;

/// A node's taint.
#[derive(Clone, Copy, Debug)]
pub struct Taint<'a> {
    /// The taint's key.
    pub key: &'a str,
    /// The taint's value; empty if unset.
    pub value: &'a str,
    /// `NoSchedule`, `PreferNoSchedule` or `NoExecute`.
    pub effect: &'a str,
}

/// A pod's toleration. Unset fields are empty.
#[derive(Clone, Copy, Debug)]
pub struct Toleration<'a> {
    /// The taint key that it applies to; empty matches every key.
    pub key: &'a str,
    /// `Exists` or `Equal`; empty means `Equal`.
    pub operator: &'a str,
    /// The taint value that `Equal` requires.
    pub value: &'a str,
    /// The taint effect that it applies to; empty matches every effect.
    pub effect: &'a str,
}

impl<'a> Toleration<'a> {
    /// Borrows an item of an unstructured pod's `spec.tolerations`.
    #[must_use]
    pub fn from_json(toleration: &'a Value) -> Self {
        Self {
            key: text(&toleration["key"]),
            operator: text(&toleration["operator"]),
            value: text(&toleration["value"]),
            effect: text(&toleration["effect"]),
        }
    }

    /// Whether it applies to taints with this key and effect, regardless of their value.
    #[must_use]
    pub fn applies_to(&self, key: &str, effect: &str) -> bool {
        (self.effect.is_empty() || self.effect == effect)
            && (self.key.is_empty() || self.key == key)
    }

    /// Whether it tolerates `taint`.
    ///
    /// The operators `Lt` and `Gt` tolerate nothing: they need the feature gate
    /// `TaintTolerationComparisonOperators`, which is off by default in Kubernetes 1.37.
    #[must_use]
    pub fn tolerates(&self, taint: &Taint<'_>) -> bool {
        self.applies_to(taint.key, taint.effect)
            && match self.operator {
                "" | "Equal" => self.value == taint.value,
                "Exists" => true,
                _ => false,
            }
    }
}
