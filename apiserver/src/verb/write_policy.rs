//! Per-resource write policy, from the kind's strategy.

use crate::kind::{self, deletion::Propagation};
use crate::registry::ServedResource;

pub(super) fn allows_create_on_update(endpoint: &ServedResource) -> bool {
    kind::of(endpoint).create_on_update
}

pub(super) fn orphans_by_default(endpoint: &ServedResource) -> bool {
    kind::of(endpoint).deletion.default_propagation == Some(Propagation::Orphan)
}
