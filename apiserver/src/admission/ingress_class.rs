//! `DefaultIngressClass` admission plugin: assigns the default IngressClass to an Ingress that names none.

use serde_json::Value;

use super::plugin::{Lookup, Plugin};
use super::request::{Operation, Request};
use super::storage_class::newest;
use super::unstructured;
use crate::fault::Result;
use crate::object;

/// The plugin's name.
pub(crate) const NAME: &str = "DefaultIngressClass";

/// The `DefaultIngressClass` admission plugin.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct DefaultIngressClass;

impl Plugin for DefaultIngressClass {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, operation: Operation) -> bool {
        operation == Operation::Create
    }

    fn admit(&self, request: &Request<'_>, object: &mut Value, lookup: &dyn Lookup) -> Result<()> {
        let has_class = object["spec"]["ingressClassName"].is_string()
            || unstructured::annotation(object, "kubernetes.io/ingress.class").is_some();
        if !request.is_main_resource("networking.k8s.io", "ingresses") || has_class {
            return Ok(());
        }
        let mut classes = lookup.list("networking.k8s.io", "ingressclasses", "");
        let mark = "ingressclass.kubernetes.io/is-default-class";
        classes.retain(|class| unstructured::annotation(class, mark) == Some("true"));
        if let Some(class) = newest(&classes) {
            let name = object::name(class).into();
            unstructured::set(
                unstructured::field_mut(object, "spec"),
                "ingressClassName",
                Some(name),
            );
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
