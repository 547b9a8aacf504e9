//! Admission control: mutates and validates a request after authentication and authorization, before its object is
//! stored.
//!
//! A [`Chain`] holds [`Plugin`]s in kube-apiserver's fixed order. A verb calls [`Chain::admit`] before the kind's
//! strategy prepares and validates the object, [`Chain::validate`] after that, and last [`quota::charge`] if
//! [`Chain::counts`]; for DELETE it calls only [`Chain::delete`]. Charges are written to the ResourceQuotas before the
//! object is stored, and are recomputed if a quota has changed meanwhile. All of this is pure: other cluster state
//! comes from a [`Lookup`]. Policies and webhooks, which wait for I/O, follow the built-in plugins of each phase: see
//! [`dynamic`].
//!
//! Error messages match Kubernetes exactly. Sources: `plugin/pkg/admission` of kubernetes and `pkg/admission/plugin`
//! of its API server library, 1.37.2.

pub mod certificates;
pub mod chain;
pub(crate) mod config;
pub(crate) mod dynamic;
pub(crate) mod expression;
pub mod ingress_class;
pub mod lifecycle;
pub mod limit_ranger;
mod match_conditions;
pub mod node_features;
pub mod node_restriction;
pub mod node_taint;
pub mod optional;
pub mod plugin;
pub mod pod_resize;
pub mod pod_security;
pub mod pod_topology;
pub(crate) mod policy;
pub mod priority;
mod privileged;
pub mod quota;
pub mod request;
pub mod runtime_class;
pub mod service_account;
pub mod storage_class;
pub mod storage_protection;
pub mod tolerations;
pub mod unstructured;
pub mod volume_resize;
mod webhook;

#[cfg(test)]
mod fixture;
#[cfg(test)]
mod upstream;

pub use chain::{Chain, ChainError};
pub use plugin::{Lookup, Plugin};
pub use request::{Notes, Operation, PermissionCheck, Request};
