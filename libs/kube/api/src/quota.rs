//! ResourceQuota evaluation, shared by the admission plugin and the resource quota controller.
//!
//! An [`Evaluator`] computes the usage of one object. Admission adds that to a quota's status on each write; the
//! controller recomputes the whole [`status()`] from the objects that exist.
//!
//! Source of the rules: Kubernetes, `pkg/quota/v1/evaluator/core`.

mod evaluator;
pub mod extended;
mod pod;
mod pvc;
mod resource_claim;
mod scope;
mod status;

pub use evaluator::{Attributes, Evaluator};
pub use pvc::storage_class;
pub use status::{evaluators, status, status_differs};
