//! CustomResourceDefinitions (CRDs, `apiextensions.k8s.io/v1`) and their custom resources, without I/O.
//!
//! ```text
//! definition ─ prepare, validate_definition ─► stored ─ conditions ─► status: accepted names, conditions
//!      │
//!      ├─ schema ──► Schema ── wire reads objects ── defaults ── Validator, duplicates ─► stored
//!      └─ as it is ──► `crate::openapi`
//! ```
//!
//! CEL is built on this crate, so the API server compiles and evaluates `x-kubernetes-validations`, through
//! [`RuleChecker`] and [`Correlation`].
//!
//! Source of the rules: k8s.io/apiextensions-apiserver, k8s.io/kube-openapi's validation.

mod columns;
mod conditions;
mod convert;
mod defaults;
mod definition;
mod field_path;
mod lists;
mod object;
mod prepare;
mod scale;
mod schema;
mod values;
mod warnings;

pub use columns::{columns, selectable};
pub use conditions::{FINALIZER, Termination, conditions, terminating};
pub use convert::convert;
pub use defaults::{defaults, defaults_keeping_nulls};
pub use definition::{
    RuleChecker, show_rule, validate_definition, validate_definition_status,
    validate_definition_with,
};
pub use field_path::rule_field_path;
pub use lists::duplicates;
pub use object::{validate_embedded, validate_kind, validate_scale};
pub use prepare::prepare;
pub use scale::{ScaleError, ScalePaths};
pub use schema::{SchemaError, schema, structure, version};
pub use values::{Correlation, Validator};
pub use warnings::definition_warnings;

pub use crate::defaults::crd::default_definition;
