//! Node authorization: a kubelet may access only the objects related to the pods on its node.
//!
//! ```text
//! pods, volumes, attachments ─▶ Graph ─▶ NodeAuthorizer   may a node read this object?
//! ```
//!
//! Source of the rules: Kubernetes, `plugin/pkg/auth/authorizer/node`.

mod authorizer;
mod graph;
pub(crate) mod pod_fields;
mod references;

pub(crate) use authorizer::NodeAuthorizer;

use crate::authn::User;

/// The group of nodes.
pub(crate) const NODES: &str = "system:nodes";
/// The prefix of a node's user name.
pub(crate) const PREFIX: &str = "system:node:";

/// Returns the node name of a user who is in the nodes group and has the node name prefix. It may be empty, which means
/// an unidentified node.
#[must_use]
pub(crate) fn node_of(user: &User) -> Option<&str> {
    let name = user.name.strip_prefix(PREFIX)?;
    user.is_in(NODES).then_some(name)
}

#[cfg(test)]
mod tests;
