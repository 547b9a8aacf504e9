//! The `/metrics/resource` endpoint, which metrics-server scrapes for `kubectl top` and the HPA.

use telemetry::scrape::{Kind, Text};

use super::node::Node;
use super::pods::{Pod, number};
use super::seconds;

/// Renders the metrics; without stats, only the scrape error.
pub(super) fn write(stats: Option<(&Node, &[Pod])>) -> String {
    let mut text = Text::default();
    if let Some((node, pods)) = stats {
        write_containers(pods, &mut text);
        write_node(node, &mut text);
        write_pods(pods, &mut text);
    }
    let help = "1 if there was an error while getting container metrics, 0 otherwise";
    let failed = f64::from(stats.is_none());
    for (name, stability) in [
        ("resource_scrape_error", "STABLE"),
        ("scrape_error", "ALPHA"),
    ] {
        let help = format!("[{stability}] {help}");
        text.family(name, Kind::Gauge, &help).put(&[], failed, None);
    }
    text.finish()
}

/// Nanoseconds as milliseconds.
fn milliseconds(nanoseconds: i64) -> Option<i64> {
    Some(nanoseconds / 1_000_000)
}

fn write_containers(pods: &[Pod], text: &mut Text) {
    let each = || {
        pods.iter()
            .flat_map(|pod| pod.containers.iter().map(move |it| (pod, it)))
    };
    let help = "[STABLE] CPU time that the container has used, in seconds.";
    let mut cpu = text.family("container_cpu_usage_seconds_total", Kind::Counter, help);
    for (pod, it) in each() {
        let labels = [
            ("container", &*it.name),
            ("namespace", &pod.namespace),
            ("pod", &pod.name),
        ];
        if let Some(usage) = &it.cpu
            && let Some(value) = number(&usage.usage_core_nano_seconds)
        {
            cpu.put(&labels, seconds(value), milliseconds(usage.timestamp));
        }
    }
    let help = "[STABLE] Memory that the container uses without inactive page cache, in bytes.";
    let mut memory = text.family("container_memory_working_set_bytes", Kind::Gauge, help);
    for (pod, it) in each() {
        let labels = [
            ("container", &*it.name),
            ("namespace", &pod.namespace),
            ("pod", &pod.name),
        ];
        if let Some(usage) = &it.memory
            && let Some(value) = number(&usage.working_set_bytes)
        {
            memory.put(&labels, value as f64, milliseconds(usage.timestamp));
        }
    }
    let help = "[STABLE] When the container started, as Unix time.";
    let mut started = text.family("container_start_time_seconds", Kind::Gauge, help);
    for (pod, it) in each() {
        let labels = [
            ("container", &*it.name),
            ("namespace", &pod.namespace),
            ("pod", &pod.name),
        ];
        if let Some(time) = it.started {
            started.put(&labels, time.as_second() as f64, None);
        }
    }
    let swapped = |pod: &Pod| pod.containers.iter().any(|it| it.swap.is_some());
    if !pods.iter().any(swapped) {
        return;
    }
    for (name, help, has_limit) in [
        (
            "container_swap_limit_bytes",
            "[ALPHA] Swap that the container may use, in bytes.",
            true,
        ),
        (
            "container_swap_usage_bytes",
            "[ALPHA] Swap that the container uses, in bytes.",
            false,
        ),
    ] {
        let mut family = text.family(name, Kind::Gauge, help);
        for (pod, it) in each() {
            let labels = [
                ("container", &*it.name),
                ("namespace", &pod.namespace),
                ("pod", &pod.name),
            ];
            let Some(usage) = &it.swap else { continue };
            let used = number(&usage.swap_usage_bytes);
            let value = match (has_limit, number(&usage.swap_available_bytes)) {
                (false, _) => used,
                (true, available) => available.map(|available| available + used.unwrap_or(0)),
            };
            if let Some(value) = value {
                family.put(&labels, value as f64, milliseconds(usage.timestamp));
            }
        }
    }
}

fn write_node(node: &Node, text: &mut Text) {
    let at = Some(node.time.as_millisecond());
    let help = "[STABLE] CPU time that the node has used, in seconds.";
    let mut cpu = text.family("node_cpu_usage_seconds_total", Kind::Counter, help);
    cpu.put(&[], seconds(node.cpu), at);
    let help = "[STABLE] Memory that the node uses without inactive page cache, in bytes.";
    let mut memory = text.family("node_memory_working_set_bytes", Kind::Gauge, help);
    memory.put(&[], node.memory.working_set as f64, at);
    let help = "[ALPHA] Swap that the node uses, in bytes.";
    let mut swap = text.family("node_swap_usage_bytes", Kind::Gauge, help);
    swap.put(&[], node.memory.swap_used as f64, at);
}

fn write_pods(pods: &[Pod], text: &mut Text) {
    let help = "[STABLE] CPU time that the pod has used, in seconds.";
    let mut cpu = text.family("pod_cpu_usage_seconds_total", Kind::Counter, help);
    for pod in pods {
        let labels = [("namespace", &*pod.namespace), ("pod", &pod.name)];
        if let Some(usage) = &pod.cpu
            && let Some(value) = number(&usage.usage_core_nano_seconds)
        {
            cpu.put(&labels, seconds(value), milliseconds(usage.timestamp));
        }
    }
    let help = "[STABLE] Memory that the pod uses without inactive page cache, in bytes.";
    let mut memory = text.family("pod_memory_working_set_bytes", Kind::Gauge, help);
    for pod in pods {
        let labels = [("namespace", &*pod.namespace), ("pod", &pod.name)];
        if let Some(usage) = &pod.memory
            && let Some(value) = number(&usage.working_set_bytes)
        {
            memory.put(&labels, value as f64, milliseconds(usage.timestamp));
        }
    }
}
