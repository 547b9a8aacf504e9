//! The `/metrics` endpoint: the kubelet's own Prometheus metrics.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;
use telemetry::scrape::{Kind, Text};
use telemetry::targets::Host;

use super::super::container::statuses;
use crate::base::pods::Terminations;

/// Renders the metrics in the Prometheus text format.
pub(super) fn write(node: &str, pods: &[Arc<Pod>]) -> String {
    let mut text = Text::default();
    let help = "[ALPHA] Always 1; the label holds the node's name.";
    let mut name = text.family("kubelet_node_name", Kind::Gauge, help);
    name.put(&[("node", node)], 1.0, None);
    let mut states = BTreeMap::from([
        ("created", 0),
        ("exited", 0),
        ("running", 0),
        ("unknown", 0),
    ]);
    let mut running = 0;
    for pod in pods {
        let before = states["running"];
        for status in statuses(pod) {
            let state = status.state.clone().unwrap_or_default();
            let state = match (state.running, state.terminated) {
                (Some(_), _) => "running",
                (None, Some(_)) => "exited",
                _ => continue,
            };
            *states.entry(state).or_default() += 1;
        }
        let mut conditions = pod
            .status
            .iter()
            .flat_map(|it| it.conditions.iter().flatten());
        let has_sandbox =
            conditions.any(|it| it.type_ == "PodReadyToStartContainers" && it.status == "True");
        running += u64::from(has_sandbox || states["running"] > before);
    }
    let help = "[ALPHA] Containers on this node, by state.";
    let mut containers = text.family("kubelet_running_containers", Kind::Gauge, help);
    for (state, count) in states {
        containers.put(&[("container_state", state)], f64::from(count), None);
    }
    let help = "[ALPHA] Pods whose sandbox is ready.";
    text.family("kubelet_running_pods", Kind::Gauge, help)
        .put(&[], running as f64, None);
    text.finish() + &serving::metrics::render(|name| Host::Kubelet.exports(name))
}

/// Renders the counters of terminated containers.
pub(super) fn terminations(counts: &Terminations) -> String {
    let mut text = Text::default();
    let help = "[ALPHA] Containers that have terminated, by type, exit code and reason.";
    let mut family = text.family("kubelet_terminated_containers_total", Kind::Counter, help);
    for ((kind, code, reason), count) in counts {
        let code = code.to_string();
        let labels = [
            ("container_type", *kind),
            ("exit_code", &code),
            ("reason", reason),
        ];
        family.put(&labels, *count as f64, None);
    }
    text.finish()
}

/// Renders `process_start_time_seconds`.
pub(super) fn started(started: Timestamp) -> String {
    let mut text = Text::default();
    let help = "[ALPHA] When this process started, as Unix time.";
    let mut family = text.family("process_start_time_seconds", Kind::Gauge, help);
    family.put(&[], started.as_millisecond() as f64 / 1e3, None);
    text.finish()
}
