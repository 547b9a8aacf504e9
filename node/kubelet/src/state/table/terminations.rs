//! Counts container terminations, for the metric `kubelet_terminated_containers_total`.

use k8s_openapi::api::core::v1::{ContainerStatus, PodStatus};

use crate::base::pods::Terminations;

/// Adds the containers that have terminated between two statuses of a pod.
pub(super) fn count(counts: &mut Terminations, old: &PodStatus, new: &PodStatus) {
    let ended = |status: &ContainerStatus| status.state.as_ref()?.terminated.clone();
    for (kind, old, new) in [
        (
            "container",
            &old.container_statuses,
            &new.container_statuses,
        ),
        (
            "init_container",
            &old.init_container_statuses,
            &new.init_container_statuses,
        ),
        (
            "ephemeral_container",
            &old.ephemeral_container_statuses,
            &new.ephemeral_container_statuses,
        ),
    ] {
        for status in new.iter().flatten() {
            let before = old.iter().flatten().find(|it| it.name == status.name);
            if let Some(state) = ended(status)
                && before.and_then(ended).is_none()
            {
                let key = (kind, state.exit_code, state.reason.unwrap_or_default());
                *counts.entry(key).or_default() += 1;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json};

    use super::*;

    #[test]
    fn a_termination_counts_once() {
        let status = |state: &Value| {
            let container = json!({"name": "a", "state": state});
            from_value::<PodStatus>(json!({"containerStatuses": [container]})).unwrap()
        };
        let running = status(&json!({"running": {}}));
        let ended = status(&json!({"terminated": {"exitCode": 139, "reason": "Error"}}));
        let mut counts = Terminations::new();
        for pair in [&running, &ended, &ended, &running, &ended].windows(2) {
            count(&mut counts, pair[0], pair[1]);
        }
        assert_eq!(counts, [(("container", 139, "Error".to_owned()), 2)].into());
    }
}
