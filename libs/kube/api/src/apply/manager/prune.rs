//! Pruning: a field that a manager stops applying is deleted, unless it is still in use.
//!
//! A field is in use if a manager claims it and every field above it is in use. Paths cannot be converted between API
//! versions, but objects can. So the fields in use are collected in a copy of the object, which visits each version
//! that has claims. Usually there is one version, and nothing is converted.

use std::collections::BTreeMap;

use super::Request;
use super::owners::ManagerEntry;
use super::versions::{ConvertError, Versioned};
use crate::apply::fields::FieldSet;
use crate::apply::typed::Scope;

/// A conversion that failed during pruning, with Kubernetes' message.
#[derive(Debug, thiserror::Error)]
pub(super) enum PruneError {
    #[error("failed to convert merged object to last applied version: {0}")]
    ToPrevious(#[source] ConvertError),
    #[error(
        "failed add back owned items: failed to convert {object} object at version {version}: {source}"
    )]
    ToClaimed {
        object: &'static str,
        version: String,
        source: ConvertError,
    },
    #[error(
        "failed add back dangling items: failed to convert pruned object to last applied version: {0}"
    )]
    FromClaimed(#[source] ConvertError),
    #[error(transparent)]
    FromPrevious(ConvertError),
}

/// Deletes the fields of `previous`, the manager's last apply, that none of `managers` keeps in use.
pub(super) fn prune<'a, 'm>(
    request: &Request<'a>,
    object: Versioned<'a>,
    previous: &'a ManagerEntry,
    managers: impl Iterator<Item = &'m ManagerEntry>,
) -> Result<Versioned<'a>, PruneError> {
    let mut object = object
        .into_version(request, &previous.version)
        .map_err(PruneError::ToPrevious)?;
    let in_use = fields_in_use(request, &object, &previous.set, managers)?;
    object.typed.sweep(Scope::Fields(&previous.set), &[&in_use]);
    object
        .into_version(request, request.api_version)
        .map_err(PruneError::FromPrevious)
}

/// The fields of `object` that are in use. Everything outside of `candidates` counts as such.
fn fields_in_use<'m>(
    request: &Request<'_>,
    object: &Versioned<'_>,
    candidates: &FieldSet,
    managers: impl Iterator<Item = &'m ManagerEntry>,
) -> Result<FieldSet, PruneError> {
    let mut claims: BTreeMap<&str, Vec<&FieldSet>> = BTreeMap::new();
    for entry in managers {
        claims.entry(&entry.version).or_default().push(&entry.set);
    }
    let mut copy = object.clone();
    let local = claims.remove(object.version).unwrap_or_default();
    copy.typed.sweep(Scope::Subtrees(candidates), &local);
    for (version, sets) in claims {
        let failed = |object, source| PruneError::ToClaimed {
            object,
            version: version.into(),
            source,
        };
        let mut next = object
            .convert_existing(request, version)
            .map_err(|error| failed("merged", error))?;
        let so_far = copy
            .fields_in(request, version)
            .map_err(|error| failed("pruned", error))?;
        next.typed
            .sweep(Scope::All, &[&sets[..], &[&so_far]].concat());
        copy = next;
    }
    copy.fields_in(request, object.version)
        .map_err(PruneError::FromClaimed)
}
