//! `DefaultStorageClass` admission plugin: assigns the default StorageClass to a PVC that names none.

use serde_json::Value;

use super::plugin::{Lookup, Plugin};
use super::request::{Operation, Request};
use super::unstructured;
use crate::fault::Result;
use crate::object;

/// The plugin's name.
pub(crate) const NAME: &str = "DefaultStorageClass";

const OLD_CLASS: &str = "volume.beta.kubernetes.io/storage-class";
const IS_DEFAULT: [&str; 2] = [
    "storageclass.kubernetes.io/is-default-class",
    "storageclass.beta.kubernetes.io/is-default-class",
];

/// The `DefaultStorageClass` admission plugin.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct DefaultStorageClass;

impl Plugin for DefaultStorageClass {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, operation: Operation) -> bool {
        operation == Operation::Create
    }

    fn admit(&self, request: &Request<'_>, object: &mut Value, lookup: &dyn Lookup) -> Result<()> {
        let has_class = unstructured::annotation(object, OLD_CLASS).is_some()
            || object["spec"]["storageClassName"].is_string();
        if !request.is_main_resource("", "persistentvolumeclaims") || has_class {
            return Ok(());
        }
        let mut classes = lookup.list("storage.k8s.io", "storageclasses", "");
        classes.retain(|class| {
            let mut marks = IS_DEFAULT
                .iter()
                .map(|key| unstructured::annotation(class, key));
            marks.any(|mark| mark == Some("true"))
        });
        if let Some(class) = newest(&classes) {
            let name = object::name(class).into();
            unstructured::set(
                unstructured::field_mut(object, "spec"),
                "storageClassName",
                Some(name),
            );
        }
        Ok(())
    }
}

/// Returns the most recently created object. Ties are broken by name.
pub(super) fn newest(objects: &[Value]) -> Option<&Value> {
    objects.iter().min_by(|a, b| {
        let created_at = |of: &Value| -> Option<jiff::Timestamp> {
            object::metadata_str(of, "creationTimestamp").parse().ok()
        };
        let by_name = || object::name(a).cmp(object::name(b));
        created_at(b).cmp(&created_at(a)).then_with(by_name)
    })
}

#[cfg(test)]
mod tests;
