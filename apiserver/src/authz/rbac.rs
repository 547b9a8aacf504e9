//! RBAC authorization: Roles, ClusterRoles and their bindings.
//!
//! ```text
//! Role, ClusterRole ───────────────┐
//! RoleBinding, ClusterRoleBinding ─┴─▶ Rules ──▶ decision, listing
//! ```
//!
//! - [`Rules`] indexes these objects and finds a user's bindings by name and groups.
//! - [`covers`] compares rule sets; [`escalation`] keeps users from granting permissions they do not hold.
//! - [`bootstrap`] holds the default policy; [`reconcile()`] applies it to a cluster.
//! - [`aggregate()`] computes the rules of aggregated ClusterRoles.
//!
//! Source of the rules: Kubernetes, `plugin/pkg/auth/authorizer/rbac`.

mod aggregate;
pub mod bootstrap;
pub(crate) mod covers;
pub(crate) mod escalation;
mod reconcile;
mod rule;
mod rules;

pub use aggregate::aggregate;
pub use covers::uncovered;
pub use reconcile::{Change, reconcile};
pub use rule::Rule;
pub(crate) use rules::{RoleRef, Rules};

/// The API group of roles and bindings.
pub(crate) const GROUP: &str = "rbac.authorization.k8s.io";

#[cfg(test)]
mod tests;
