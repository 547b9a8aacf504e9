//! CustomResourceDefinitions (CRDs) and the custom resources they define.
//!
//! ```text
//! CRDs (cache) ─▶ controller ─┬─▶ served: one served resource per version (version)
//!                             ├─▶ cache: how stored objects are pruned and defaulted (shapes)
//!                             ├─▶ status: accepted names, Established
//!                             └─▶ cleanup: deletes the objects of a terminating CRD
//! ```
//!
//! The controller is `controllers::crd`. The logic that needs no I/O is in `api::crd`.
//!
//! Source of the rules: Kubernetes, `k8s.io/apiextensions-apiserver`.

mod checks;
mod conversion;
mod rules;
mod scale;
mod version;

pub(crate) use crate::cache::custom_shapes::Shapes;
pub(crate) use checks::validate_crd;
pub(crate) use checks::validate_object;
pub(crate) use conversion::Converter;
pub(crate) use scale::{scale_of, set_scale};
pub(crate) use version::Custom;

/// The API group of CRDs.
pub(crate) const GROUP: &str = "apiextensions.k8s.io";
/// The resource name of CRDs.
pub(crate) const PLURAL: &str = "customresourcedefinitions";
/// The storage key prefix of CRDs.
pub(crate) const STORAGE_PREFIX: &str = "apiextensions.k8s.io/customresourcedefinitions";
