//! `NamespaceLifecycle` admission plugin: rejects creates in a missing or terminating namespace, and protects three
//! system namespaces from deletion.

use serde_json::Value;

use super::plugin::{Lookup, Plugin};
use super::request::{Operation, Request};
use super::unstructured;
use crate::fault::{Result, Status};

/// The plugin's name.
pub(crate) const NAME: &str = "NamespaceLifecycle";

/// Namespaces that cannot be deleted.
const IMMORTAL: [&str; 3] = ["default", "kube-system", "kube-public"];

/// The `NamespaceLifecycle` admission plugin. The lookup may not yet know of a namespace that was just created or just
/// began terminating: Kubernetes waits 50 ms and reads from etcd on a cache miss, and reads from etcd for 30 s after it
/// has seen a DELETE. A lookup that is consistent with the store needs neither.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct NamespaceLifecycle;

impl Plugin for NamespaceLifecycle {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, operation: Operation) -> bool {
        operation != Operation::Connect
    }

    fn admit(&self, request: &Request<'_>, object: &mut Value, lookup: &dyn Lookup) -> Result<()> {
        let is_namespace = request.group.is_empty() && request.kind == "Namespace";
        if is_namespace {
            if request.operation == Operation::Delete && IMMORTAL.contains(&request.name) {
                return Err(request.forbidden(Some(object), "this namespace may not be deleted"));
            }
            return Ok(());
        }
        let is_review = request.is_of("authorization.k8s.io", "localsubjectaccessreviews");
        if request.namespace.is_empty() || request.operation != Operation::Create || is_review {
            return Ok(());
        }
        let name = request.namespace;
        let Some(namespace) = lookup.get_shared("", "namespaces", "", name) else {
            return Err(Status::not_found("", "namespaces", name));
        };
        if unstructured::text(&namespace["status"]["phase"]) != "Terminating" {
            return Ok(());
        }
        let why = format!(
            "unable to create new content in namespace {name} because it is being terminated"
        );
        let mut status = request.forbidden(Some(object), why);
        let cause = api::status::Cause {
            reason: "NamespaceTerminating".into(),
            message: format!("namespace {name} is being terminated"),
            field: "metadata.namespace".into(),
        };
        status.details.get_or_insert_default().causes.push(cause);
        Err(status)
    }
}

#[cfg(test)]
mod tests;
