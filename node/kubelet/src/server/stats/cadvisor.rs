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
        "Cumulative cpu time consumed in seconds.",
        |it| Some(seconds(number(&it.cpu.as_ref()?.usage_core_nano_seconds)?)),
    ),
    (
        "container_fs_usage_bytes",
        Kind::Gauge,
        "Number of bytes that are consumed by the container on this filesystem.",
        |it| Some(number(&it.files.as_ref()?.used_bytes)? as f64),
    ),
    (
        "container_memory_rss",
        Kind::Gauge,
        "Size of RSS in bytes.",
        |it| Some(number(&it.memory.as_ref()?.rss_bytes)? as f64),
    ),
    (
        "container_memory_swap",
        Kind::Gauge,
        "Container swap usage in bytes.",
        |it| Some(number(&it.swap.as_ref()?.swap_usage_bytes)? as f64),
    ),
    (
        "container_memory_usage_bytes",
        Kind::Gauge,
        "Current memory usage in bytes, including all memory regardless of when it was accessed",
        |it| Some(number(&it.memory.as_ref()?.usage_bytes)? as f64),
    ),
    (
        "container_memory_working_set_bytes",
        Kind::Gauge,
        "Current working set in bytes.",
        |it| Some(number(&it.memory.as_ref()?.working_set_bytes)? as f64),
    ),
    (
        "container_start_time_seconds",
        Kind::Gauge,
        "Start time of the container since unix epoch in seconds.",
        |it| Some(it.started?.as_second() as f64),
    ),
    (
        "container_last_seen",
        Kind::Gauge,
        "Last time a container was seen by the exporter",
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
        "Cumulative count of bytes received",
        |it| number(&it.rx_bytes),
    ),
    (
        "container_network_receive_errors_total",
        "Cumulative count of errors encountered while receiving",
        |it| number(&it.rx_errors),
    ),
    (
        "container_network_transmit_bytes_total",
        "Cumulative count of bytes transmitted",
        |it| number(&it.tx_bytes),
    ),
    (
        "container_network_transmit_errors_total",
        "Cumulative count of errors encountered while transmitting",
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
        "Number of logical CPU cores.",
    );
    cores.put(&[], node.cores, None);
    let help = "Amount of memory installed on the machine.";
    let mut memory = text.family("machine_memory_bytes", Kind::Gauge, help);
    memory.put(&[], node.memory.total, None);
    text.finish()
}
