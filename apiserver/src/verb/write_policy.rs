//! Per-resource write policy: unconditional update, create on update and default orphaning. The values are those of
//! kube-apiserver.

use crate::registry::ServedResource;

/// Whether an update may leave out `resourceVersion` and so overwrite whatever is stored. Subresources follow their
/// resource, except `scale`, which always allows it. A resource that is not listed here requires the version.
pub(super) fn allows_unconditional_update(endpoint: &ServedResource) -> bool {
    endpoint.custom.is_none()
        && matches!(
            (&*endpoint.group, &*endpoint.plural),
            (
                "" | "apps"
                    | "autoscaling"
                    | "batch"
                    | "discovery.k8s.io"
                    | "events.k8s.io"
                    | "flowcontrol.apiserver.k8s.io"
                    | "networking.k8s.io"
                    | "rbac.authorization.k8s.io"
                    | "resource.k8s.io"
                    | "scheduling.k8s.io",
                _
            ) | ("certificates.k8s.io", "certificatesigningrequests")
                | (
                    "storage.k8s.io",
                    "storageclasses" | "volumeattributesclasses"
                )
        )
}

/// Whether a PUT creates an object that does not exist. A PUT to a subresource never does.
pub(super) fn allows_create_on_update(endpoint: &ServedResource) -> bool {
    endpoint.custom.is_none()
        && matches!(
            (&*endpoint.group, &*endpoint.plural),
            ("", "endpoints" | "events" | "limitranges" | "services")
                | ("coordination.k8s.io", "leases")
                | ("events.k8s.io", "events")
                | ("node.k8s.io", "runtimeclasses")
                | ("rbac.authorization.k8s.io", _)
        )
}

/// Whether a deletion without a propagation policy orphans the dependents.
pub(super) fn orphans_by_default(endpoint: &ServedResource) -> bool {
    matches!(
        (&*endpoint.group, &*endpoint.plural),
        ("", "replicationcontrollers") | ("batch", "jobs")
    )
}
