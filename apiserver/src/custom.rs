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

pub use crate::cache::custom_shapes::Shapes;
pub(crate) use checks::validate_object;
pub use checks::{check, validate_crd};
pub(crate) use conversion::Converter;
pub use scale::{scale_of, set_scale};
pub use version::Custom;

/// The API group of CRDs.
pub const GROUP: &str = "apiextensions.k8s.io";
/// The resource name of CRDs.
pub const PLURAL: &str = "customresourcedefinitions";
/// The storage key prefix of CRDs.
pub const STORAGE_PREFIX: &str = "apiextensions.k8s.io/customresourcedefinitions";
