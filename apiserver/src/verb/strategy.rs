//! Where resources differ in how they are updated and deleted. The values are those of kube-apiserver.

use crate::registry::Endpoint;

/// Whether a deletion without a propagation policy orphans the dependents.
pub(super) fn orphans_by_default(endpoint: &Endpoint) -> bool {
    matches!(
        (&*endpoint.group, &*endpoint.plural),
        ("", "replicationcontrollers") | ("batch", "jobs")
    )
}
