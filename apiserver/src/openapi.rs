//! The OpenAPI documents of the served resources, which the registry builds on first use.

pub use crate::registry::documents::Documents;
