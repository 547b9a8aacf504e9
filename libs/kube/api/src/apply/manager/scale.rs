//! Managed fields of the `scale` subresource: translates ownership of the replica count between a `Scale` and its
//! parent object.

use serde_json::{Value, json};

use super::owners::{ManagedFields, ManagedFieldsError, entries, set_entries};
use crate::apply::element::PathElement;
use crate::apply::fields::FieldSet;

/// The API version of `Scale`.
const SCALE: &str = "autoscaling/v1";

/// The path of the replica count in each API version, such as `spec.replicas`; `None` for a version without the
/// subresource. Managers of unlisted versions are dropped.
pub type Replicas<'a> = &'a [(&'a str, Option<&'a [&'a str]>)];

fn path_in<'a>(replicas: Replicas<'a>, version: &str) -> Option<Option<Vec<PathElement>>> {
    let (_, path) = replicas.iter().find(|(known, _)| *known == version)?;
    let elements = |path: &[&str]| path.iter().map(|name| PathElement::field(name)).collect();
    Some(path.map(elements))
}

fn in_scale() -> FieldSet {
    FieldSet::of(&["spec.replicas"])
}

/// The managed fields of an object's `Scale`: the managers of its replica count.
///
/// # Errors
/// A `managedFields` entry is malformed.
pub fn scale_of(
    parent: &[Value],
    replicas: Replicas<'_>,
) -> Result<Vec<Value>, ManagedFieldsError> {
    let mut managed = ManagedFields::decode(parent)?;
    managed.owners.retain(|_, owned| {
        let path = path_in(replicas, &owned.version).flatten();
        path.is_some_and(|path| owned.set.has(&path))
    });
    for owned in managed.owners.values_mut() {
        owned.set = in_scale();
        owned.version = SCALE.into();
    }
    Ok(encoded(&managed))
}

/// The managed fields of the parent object in `version`, after a write that left its `Scale` with the entries `scale`.
///
/// # Errors
/// A `managedFields` entry is malformed.
pub fn parent_of(
    scale: &[Value],
    parent: &[Value],
    version: &str,
    replicas: Replicas<'_>,
) -> Result<Vec<Value>, ManagedFieldsError> {
    let before = ManagedFields::decode(parent)?;
    let mut scale = ManagedFields::decode(scale)?;
    let mut after = ManagedFields {
        times: before.times.clone(),
        ..ManagedFields::default()
    };
    for (id, owned) in &before.owners {
        let Some(path) = path_in(replicas, &owned.version) else {
            continue;
        };
        let mut owned = owned.clone();
        if let Some(path) = path.filter(|path| owned.set.has(path))
            && scale.owners.remove(id).is_none()
        {
            let mut taken = FieldSet::new();
            taken.insert(path);
            owned.set = owned.set.difference(&taken);
            if owned.set.is_empty() {
                continue;
            }
        }
        after.owners.insert(id.clone(), owned);
    }
    let mut set = FieldSet::new();
    set.insert(path_in(replicas, version).flatten().unwrap_or_default());
    let expected = [PathElement::field("spec"), PathElement::field("replicas")];
    for (id, mut owned) in scale.owners {
        if owned.set.has(&expected) {
            owned.set = set.clone();
            owned.version = version.into();
            after.owners.insert(id, owned);
        }
    }
    Ok(encoded(&after))
}

fn encoded(managed: &ManagedFields) -> Vec<Value> {
    let mut object = json!({});
    set_entries(&mut object, None);
    managed.encode(&mut object);
    entries(&object).cloned().unwrap_or_default()
}
