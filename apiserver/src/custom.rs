//! Custom resources: what their definitions make the server serve.
//!
//! ```text
//! definitions (the cache) ─▶ follow ─┬─▶ served: an endpoint for each version (version)
//!                                    ├─▶ the cache: what objects of the folder look like (shapes)
//!                                    ├─▶ status: accepted names, established
//!                                    └─▶ cleanup: the objects of one that is being deleted
//! ```
//!
//! What can be decided without I/O stands in `api::crd`.

mod checks;
mod cleanup;
mod conversion;
mod follow;
mod scale;
mod shapes;
mod version;

pub use checks::{check, check_definition};
pub use cleanup::marked;
pub(crate) use conversion::check_write_conversion;
pub use follow::run;
pub use scale::{scale_of, set_scale};
pub use shapes::Shapes;
pub use version::Custom;

use crate::registry::Endpoint;

/// The group of definitions.
pub const GROUP: &str = "apiextensions.k8s.io";
/// Their name in paths.
pub const PLURAL: &str = "customresourcedefinitions";
/// Where they lie.
pub const FOLDER: &str = "apiextensions.k8s.io/customresourcedefinitions";

/// Whether an endpoint is that of the definitions.
#[must_use]
pub fn is_definition(endpoint: &Endpoint) -> bool {
    (&*endpoint.group, &*endpoint.plural) == (GROUP, PLURAL)
}
