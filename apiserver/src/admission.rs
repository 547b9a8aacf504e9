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
pub(crate) mod ingress_class;
pub(crate) mod lifecycle;
pub(crate) mod limit_ranger;
mod match_conditions;
pub(crate) mod node_features;
pub mod node_restriction;
pub(crate) mod node_taint;
pub(crate) mod optional;
pub(crate) mod plugin;
pub(crate) mod pod_resize;
pub(crate) mod pod_security;
pub(crate) mod pod_topology;
pub(crate) mod policy;
pub(crate) mod priority;
mod privileged;
pub(crate) mod quota;
pub(crate) mod request;
pub(crate) mod runtime_class;
pub(crate) mod service_account;
pub(crate) mod storage_class;
pub(crate) mod storage_protection;
pub(crate) mod tolerations;
pub mod unstructured;
pub(crate) mod volume_resize;
mod webhook;

#[cfg(test)]
mod fixture;
#[cfg(test)]
mod upstream;

pub use chain::Chain;
pub use plugin::{Lookup, Plugin};
pub(crate) use request::{Notes, PermissionCheck};
pub use request::{Operation, Request};
