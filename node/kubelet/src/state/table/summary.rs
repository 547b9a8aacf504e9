//! Compares pod statuses by the fields that the kubelet owns and that the server stores unchanged.

use k8s_openapi::api::core::v1::{ContainerStatus, PodStatus};

use crate::rules::status::OWN;

/// Whether the server's status differs from the kubelet's in phase, addresses, conditions or containers.
pub(super) fn differs(server: &PodStatus, own: &PodStatus) -> bool {
    let conditions = own.conditions.iter().flatten();
    let mut conditions = conditions.filter(|it| OWN.contains(&it.type_.as_str()));
    let has_conditions = conditions.all(|own| {
        let mut stored = server.conditions.iter().flatten();
        stored.any(|it| it.type_ == own.type_ && it.status == own.status)
    });
    !has_conditions
        || (&server.phase, &server.pod_ip) != (&own.phase, &own.pod_ip)
        || server.host_ip != own.host_ip
        || !containers(server).eq(containers(own))
}

fn containers(status: &PodStatus) -> impl Iterator<Item = (Option<&str>, bool, bool, i32)> {
    let lists = [&status.init_container_statuses, &status.container_statuses];
    lists
        .into_iter()
        .flatten()
        .flatten()
        .map(|it: &ContainerStatus| {
            let is_running = it.state.as_ref().is_some_and(|it| it.running.is_some());
            let id = it.container_id.as_deref().filter(|id| !id.is_empty());
            (id, is_running, it.ready, it.restart_count)
        })
}
