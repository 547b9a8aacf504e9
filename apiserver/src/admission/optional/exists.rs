//! `NamespaceExists` admission plugin: rejects requests in a namespace that does not exist.

use serde_json::Value;

use crate::admission::plugin::{Lookup, Plugin};
use crate::admission::request::{Operation, Request};
use crate::fault::{Result, Status};

/// The plugin's name.
pub(crate) const NAME: &str = "NamespaceExists";

/// The `NamespaceExists` admission plugin.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct NamespaceExists;

impl Plugin for NamespaceExists {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, operation: Operation) -> bool {
        operation != Operation::Connect
    }

    fn validate(
        &self,
        request: &Request<'_>,
        _: Option<&Value>,
        lookup: &dyn Lookup,
    ) -> Result<()> {
        let name = request.namespace;
        let is_namespace = request.group.is_empty() && request.kind == "Namespace";
        if name.is_empty() || is_namespace || lookup.get("", "namespaces", "", name).is_some() {
            return Ok(());
        }
        Err(Status::not_found("", "namespaces", name))
    }
}
