//! The admission plugin trait, and the lookup through which plugins read other objects.

use std::fmt;
use std::sync::Arc;

use serde_json::Value;

use super::request::{Operation, Request};
use crate::fault::{Result, Status};

/// Read access to other objects for plugins. The server reads from its watch cache, so results may be stale.
pub trait Lookup {
    /// Returns an object. The namespace is empty for cluster-scoped resources.
    fn get(&self, group: &str, resource: &str, namespace: &str, name: &str) -> Option<Value>;

    /// Lists the objects of a namespace by name. An empty namespace means all namespaces.
    fn list(&self, group: &str, resource: &str, namespace: &str) -> Vec<Value>;

    /// As [`Lookup::get`], for an object that most requests read. It may be decoded once for all of them.
    fn get_shared(
        &self,
        group: &str,
        resource: &str,
        namespace: &str,
        name: &str,
    ) -> Option<Arc<Value>> {
        self.get(group, resource, namespace, name).map(Arc::new)
    }

    /// As [`Lookup::list`] and [`Lookup::get_shared`].
    fn list_shared(&self, group: &str, resource: &str, namespace: &str) -> Vec<Arc<Value>> {
        let objects = self.list(group, resource, namespace);
        objects.into_iter().map(Arc::new).collect()
    }

    /// As [`Lookup::list`] for all namespaces, but it may skip objects whose JSON lacks a text.
    fn list_containing(&self, group: &str, resource: &str, _text: &str) -> Vec<Value> {
        self.list(group, resource, "")
    }

    /// Returns at least the name, UID, node and volumes of a pod.
    fn pod_excerpt(&self, namespace: &str, name: &str) -> Option<Value> {
        self.get("", "pods", namespace, name)
    }

    /// Returns a label of a Node.
    fn node_label(&self, node: &str, key: &str) -> Option<String> {
        let node = self.get("", "nodes", "", node)?;
        node["metadata"]["labels"][key].as_str().map(str::to_owned)
    }
}

/// An admission plugin, with a mutating and a validating phase.
pub trait Plugin: fmt::Debug + Send + Sync {
    /// Returns the plugin's name in `--enable-admission-plugins`.
    fn name(&self) -> &'static str;

    /// Returns whether the plugin applies to this operation.
    fn handles(&self, operation: Operation) -> bool;

    /// Whether the plugin of an embedding program can decide on the excerpts in `verb/sections/outlines.rs`, without
    /// reading other objects or changing `managedFields`. It is not asked again about the replicas of a pod.
    fn accepts_excerpts(&self) -> bool {
        false
    }

    /// Mutates the object to be written. It is `null` for DELETE and some CONNECT requests.
    ///
    /// # Errors
    /// A plugin rejects the request.
    fn admit(&self, _: &Request<'_>, _: &mut Value, _: &dyn Lookup) -> Result<()> {
        Ok(())
    }

    /// Validates the object as it will be written. DELETE has none.
    ///
    /// # Errors
    /// A plugin rejects the request.
    fn validate(&self, _: &Request<'_>, _: Option<&Value>, _: &dyn Lookup) -> Result<()> {
        Ok(())
    }
}

/// Returns the Namespace of a request, or a 404.
pub(super) fn namespace_of(request: &Request<'_>, lookup: &dyn Lookup) -> Result<Value> {
    let namespace = lookup.get("", "namespaces", "", request.namespace);
    namespace.ok_or_else(|| Status::not_found("", "namespaces", request.namespace))
}
