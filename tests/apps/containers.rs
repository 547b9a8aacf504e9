//! Checks that a restart of Pintle leaves containers alone.

use harness::machines::Machine;
use k8s_openapi::List;
use k8s_openapi::api::core::v1::{ContainerStatus, Pod};

/// The containers that ran at one time, each with the UID of its pod.
pub(crate) struct Containers(Vec<(String, ContainerStatus)>);

impl Containers {
    pub(crate) fn running(server: &Machine) -> Self {
        let mut all = of_remaining_pods(server);
        all.retain(|(_, status)| status.state.iter().any(|it| it.running.is_some()));
        Self(all)
    }

    /// A container may have exited by itself, as an operator does when it loses its Lease. No signal has ended one.
    pub(crate) fn assert_none_was_killed(&self, server: &Machine) {
        for (pod, now) in of_remaining_pods(server) {
            let is_same = |it: &&(String, ContainerStatus)| it.0 == pod && it.1.name == now.name;
            let Some((_, before)) = self.0.iter().find(is_same) else {
                continue;
            };
            let states = now.state.iter().chain(&now.last_state);
            let mut ends = states.filter_map(|it| it.terminated.as_ref());
            let has_exited = ends.any(|it| (0..128).contains(&it.exit_code));
            let is_running = now.state.iter().any(|it| it.running.is_some());
            assert!(
                has_exited || (is_running && now.container_id == before.container_id),
                "a container did not outlast the restart: {now:#?}"
            );
        }
    }
}

fn of_remaining_pods(server: &Machine) -> Vec<(String, ContainerStatus)> {
    let pods: List<Pod> = serde_json::from_str(&server.kubectl("get --raw=/api/v1/pods")).unwrap();
    let mut all = Vec::new();
    for Pod {
        metadata, status, ..
    } in pods.items
    {
        if metadata.deletion_timestamp.is_none() {
            let statuses = status.and_then(|it| it.container_statuses);
            let uid = metadata.uid.unwrap();
            all.extend(statuses.into_iter().flatten().map(|it| (uid.clone(), it)));
        }
    }
    all
}
