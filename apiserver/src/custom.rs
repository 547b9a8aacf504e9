//! CustomResourceDefinitions (CRDs) and the custom resources they define.
//!
//! ```text
//! CRDs (cache) ─▶ controller ─┬─▶ served: one served resource per version (version)
//!                             ├─▶ cache: how stored objects are pruned and defaulted (shapes)
//!                             ├─▶ status: accepted names, Established
//!                             └─▶ cleanup: deletes the objects of a terminating CRD
//! ```
//!
//! The logic that needs no I/O is in `api::crd`.

mod checks;
mod cleanup;
mod controller;
mod conversion;
mod scale;
mod shapes;
mod version;

pub use checks::{check, validate_crd};
pub use cleanup::marked;
pub use controller::run;
pub(crate) use conversion::Converter;
pub use scale::{scale_of, set_scale};
pub use shapes::Shapes;
pub use version::Custom;

use crate::registry::ServedResource;

#[allow(deprecated, reason = "alias of a released name")]
pub use crate::deprecated::in_custom::*;

/// The group of definitions.
pub const GROUP: &str = "apiextensions.k8s.io";
/// Their name in paths.
pub const PLURAL: &str = "customresourcedefinitions";
/// The storage key prefix of CRDs.
pub const STORAGE_PREFIX: &str = "apiextensions.k8s.io/customresourcedefinitions";

/// Whether an endpoint is that of the definitions.
#[must_use]
pub fn is_crd(endpoint: &ServedResource) -> bool {
    (&*endpoint.group, &*endpoint.plural) == (GROUP, PLURAL)
}
