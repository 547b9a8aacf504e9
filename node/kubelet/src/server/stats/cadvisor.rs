//! The `/metrics/cadvisor` endpoint: the subset of cAdvisor's metrics that CRI stats provide, with the same names and
//! labels.

use proto::cri::NetworkInterfaceUsage;

use super::node::Node;
use super::pods::{Container, Pod, number};
use super::text::{Kind, Text, seconds};

/// A metric of containers: its name, what it does, what it says, its value.
type Metric = (
    &'static str,
    Kind,
    &'static str,
    fn(&Container) -> Option<f64>,
);

const CONTAINERS: [Metric; 8] = [
    (
        "container_cpu_usage_seconds_total",
        Kind::Counter,
        "CPU time used so far, in seconds.",
        |it| Some(seconds(number(&it.cpu.as_ref()?.usage_core_nano_seconds)?)),
    ),
    (
        "container_fs_usage_bytes",
        Kind::Gauge,
        "Size of the container's writable layer, in bytes.",
        |it| Some(number(&it.files.as_ref()?.used_bytes)? as f64),
    ),
    (
        "container_memory_rss",
        Kind::Gauge,
        "Anonymous resident memory, in bytes.",
        |it| Some(number(&it.memory.as_ref()?.rss_bytes)? as f64),
    ),
    (
        "container_memory_swap",
        Kind::Gauge,
        "Swap in use, in bytes.",
        |it| Some(number(&it.swap.as_ref()?.swap_usage_bytes)? as f64),
    ),
    (
        "container_memory_usage_bytes",
        Kind::Gauge,
        "All memory charged to the cgroup, including inactive page cache, in bytes.",
        |it| Some(number(&it.memory.as_ref()?.usage_bytes)? as f64),
    ),
    (
        "container_memory_working_set_bytes",
        Kind::Gauge,
        "Memory in use without inactive page cache, in bytes.",
        |it| Some(number(&it.memory.as_ref()?.working_set_bytes)? as f64),
    ),
    (
        "container_start_time_seconds",
        Kind::Gauge,
        "When the container started, as Unix time.",
        |it| Some(it.started?.as_second() as f64),
    ),
    (
        "container_last_seen",
        Kind::Gauge,
        "When the container was last sampled, as Unix time.",
        |it| Some((it.cpu.as_ref()?.timestamp / 1_000_000_000) as f64),
    ),
];

/// A metric of networks.
type Traffic = (
    &'static str,
    &'static str,
    fn(&NetworkInterfaceUsage) -> Option<u64>,
);

const NETWORKS: [Traffic; 4] = [
    (
        "container_network_receive_bytes_total",
        "Bytes received so far.",
        |it| number(&it.rx_bytes),
    ),
    (
        "container_network_receive_errors_total",
        "Receive errors so far.",
        |it| number(&it.rx_errors),
    ),
    (
        "container_network_transmit_bytes_total",
        "Bytes sent so far.",
        |it| number(&it.tx_bytes),
    ),
    (
        "container_network_transmit_errors_total",
        "Transmit errors so far.",
        |it| number(&it.tx_errors),
    ),
];

/// Renders the metrics in the Prometheus text format.
pub(super) fn write(node: &Node, pods: &[Pod]) -> String {
    let mut text = Text::default();
    for (name, kind, help, value) in CONTAINERS {
        let mut family = text.family(name, kind, help);
        for pod in pods {
            for it in &pod.containers {
                let Some(value) = value(it) else { continue };
                let mut labels = vec![
                    ("container", &*it.name),
                    ("id", &*it.id),
                    ("image", &*it.image),
                    ("name", &*it.id),
                    ("namespace", &*pod.namespace),
                    ("pod", &*pod.name),
                ];
                if name == "container_cpu_usage_seconds_total" {
                    labels.insert(1, ("cpu", "total"));
                }
                family.put(&labels, value, None);
            }
        }
    }
    for (name, help, value) in NETWORKS {
        let mut family = text.family(name, Kind::Counter, help);
        for pod in pods {
            let network = pod.network.iter();
            let all = network.flat_map(|it| it.default_interface.iter().chain(&it.interfaces));
            for interface in all {
                let Some(value) = value(interface) else {
                    continue;
                };
                let labels = [
                    ("container", ""),
                    ("id", &*pod.sandbox),
                    ("image", ""),
                    ("interface", &*interface.name),
                    ("name", &*pod.sandbox),
                    ("namespace", &*pod.namespace),
                    ("pod", &*pod.name),
                ];
                family.put(&labels, value, None);
            }
        }
    }
    let mut cores = text.family(
        "machine_cpu_cores",
        Kind::Gauge,
        "Logical CPUs of the machine.",
    );
    cores.put(&[], node.cores, None);
    let help = "RAM of the machine, in bytes.";
    let mut memory = text.family("machine_memory_bytes", Kind::Gauge, help);
    memory.put(&[], node.memory.total, None);
    text.finish()
}
