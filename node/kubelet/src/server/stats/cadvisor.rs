//! The `/metrics/cadvisor` endpoint. Queries distinguish the levels by which labels are empty, as with cAdvisor:
//!
//! ```text
//! id                                pod   image   container
//! /, and those of the QoS classes
//! …/pod<uid>                        set
//! …/pod<uid>/<sandbox>              set   set                  only the network
//! …/pod<uid>/<container>            set   set     set
//! ```
//! The runtime's stats take precedence over the cgroup's, since a sandboxed container's cgroup does not have its usage.

use std::collections::HashMap;

use telemetry::cadvisor::{Cgroup, Interfaces, METRICS, Metric, Sample, device_path};
use telemetry::scrape::{Kind, Text};

use super::node::Node;
use super::pods::{Container, Pod, number};
use super::sandboxes::{Sandbox, Sandboxes};
use super::seconds;
use crate::host::cgroup;

/// The `image` of a sandbox that has none. Queries select sandboxes by `image!=""`.
const NO_IMAGE: &str = "sandbox";

/// A node, QoS class, pod, sandbox or container.
#[derive(Default)]
struct Subject<'a> {
    id: String,
    pod: Option<&'a Pod>,
    container: &'a str,
    image: &'a str,
    name: &'a str,
    /// That of its file system.
    device: Option<String>,
    cgroup: Option<Cgroup>,
    interfaces: Interfaces,
    /// The samples from other sources, by metric.
    reported: HashMap<&'static str, Vec<Sample>>,
}

/// Reads the cgroups, and renders the metrics in the Prometheus text format.
pub(super) fn write(
    node: &Node,
    classes: &[String],
    pods: &[Pod],
    sandboxes: &Sandboxes,
) -> String {
    let mut subjects = vec![Subject::node(node)];
    subjects.extend(classes.iter().map(|path| Subject::cgroup(path, None)));
    for pod in pods {
        subjects.extend(
            pod.cgroup
                .as_ref()
                .map(|path| Subject::cgroup(path, Some(pod))),
        );
        subjects.push(Subject::sandbox(pod, sandboxes.get(&pod.sandbox)));
        subjects.extend(pod.containers.iter().map(|it| Subject::container(pod, it)));
    }
    // A pod has two sandboxes while one replaces the other.
    subjects.sort_by(|one, other| one.id.cmp(&other.id));
    subjects.dedup_by(|one, other| one.id == other.id);
    let mut text = Text::default();
    for metric in METRICS {
        let kind = if metric.is_counter() {
            Kind::Counter
        } else {
            Kind::Gauge
        };
        let mut family = text.family(&format!("container_{}", metric.name), kind, metric.help);
        for subject in &mut subjects {
            for (own, value) in subject.samples(metric) {
                family.put(&subject.labels(metric, &own), value, None);
            }
        }
    }
    for (name, help, value) in [
        (
            "machine_cpu_cores",
            "Logical CPUs of the machine.",
            node.cores,
        ),
        (
            "machine_memory_bytes",
            "RAM of the machine, in bytes.",
            node.memory.total,
        ),
        (
            "machine_swap_bytes",
            "Swap of the machine, in bytes.",
            node.memory.swap_total,
        ),
    ] {
        text.family(name, Kind::Gauge, help)
            .put(&[], value as f64, None);
    }
    text.finish()
}

impl<'a> Subject<'a> {
    fn cgroup(path: &str, pod: Option<&'a Pod>) -> Self {
        Self {
            id: path.to_owned(),
            pod,
            cgroup: cgroup::measure(path),
            ..Self::default()
        }
    }

    /// It has the values of the Summary API, most of which the root of cgroup v2 lacks.
    fn node(node: &Node) -> Self {
        let (major, minor) = (
            rustix::fs::major(node.device),
            rustix::fs::minor(node.device),
        );
        let mut subject = Self {
            device: Some(device_path(&format!("{major}:{minor}"))),
            interfaces: interfaces("self").unwrap_or_default(),
            ..Self::cgroup("/", None)
        };
        for (name, value) in [
            ("cpu_usage_seconds_total", node.cpu),
            ("fs_inodes_free", node.disk.inodes_free),
            ("fs_inodes_total", node.disk.inodes),
            ("fs_limit_bytes", node.disk.total),
            ("fs_usage_bytes", node.disk.used),
            ("memory_rss", node.memory.anonymous),
            ("memory_swap", node.memory.swap_used),
            ("memory_usage_bytes", node.memory.used),
            ("memory_working_set_bytes", node.memory.working_set),
            ("spec_memory_limit_bytes", node.memory.total),
            ("start_time_seconds", node.booted.as_second().unsigned_abs()),
        ] {
            subject.report(name, &[], Some(value));
        }
        subject
    }

    fn sandbox(pod: &'a Pod, sandbox: Option<&'a Sandbox>) -> Self {
        let image = sandbox.and_then(|it| it.image.as_deref());
        let mut subject = Self::within(pod, &pod.sandbox, image.unwrap_or(NO_IMAGE));
        if let Some(interfaces) = sandbox.and_then(|it| interfaces(it.pid?)) {
            return Self {
                interfaces,
                ..subject
            };
        }
        let network = pod.network.iter();
        for it in network.flat_map(|it| it.default_interface.iter().chain(&it.interfaces)) {
            for (name, value) in [
                ("network_receive_bytes_total", &it.rx_bytes),
                ("network_receive_errors_total", &it.rx_errors),
                ("network_transmit_bytes_total", &it.tx_bytes),
                ("network_transmit_errors_total", &it.tx_errors),
            ] {
                subject.report(name, std::slice::from_ref(&it.name), number(value));
            }
        }
        subject
    }

    fn container(pod: &'a Pod, container: &'a Container) -> Self {
        let mut subject = Self::within(pod, &container.id, &container.image);
        subject.container = &container.name;
        subject.cgroup = pod
            .cgroup
            .as_ref()
            .and_then(|_| cgroup::measure(&subject.id));
        let Container {
            cpu,
            memory,
            swap,
            files,
            started,
            ..
        } = container;
        for (name, value) in [
            (
                "cpu_usage_seconds_total",
                cpu.and_then(|it| number(&it.usage_core_nano_seconds)),
            ),
            (
                "fs_usage_bytes",
                files.as_ref().and_then(|it| number(&it.used_bytes)),
            ),
            (
                "last_seen",
                cpu.map(|it| it.timestamp.unsigned_abs() / 1_000_000_000),
            ),
            ("memory_rss", memory.and_then(|it| number(&it.rss_bytes))),
            (
                "memory_swap",
                swap.and_then(|it| number(&it.swap_usage_bytes)),
            ),
            (
                "memory_usage_bytes",
                memory.and_then(|it| number(&it.usage_bytes)),
            ),
            (
                "memory_working_set_bytes",
                memory.and_then(|it| number(&it.working_set_bytes)),
            ),
            (
                "start_time_seconds",
                started.map(|it| it.as_second().unsigned_abs()),
            ),
        ] {
            subject.report(name, &[], value);
        }
        subject
    }

    /// The sandbox or container with the runtime's ID `name`.
    fn within(pod: &'a Pod, name: &'a str, image: &'a str) -> Self {
        let path = pod.cgroup.as_ref().map(|parent| format!("{parent}/{name}"));
        Self {
            id: path.unwrap_or_else(|| name.to_owned()),
            pod: Some(pod),
            image,
            name,
            ..Self::default()
        }
    }

    /// Adds a sample, unless there is one with these labels. CPU time is in nanoseconds.
    fn report(&mut self, metric: &'static str, labels: &[String], value: Option<u64>) {
        let Some(value) = value else { return };
        let value = if metric.starts_with("cpu_") {
            seconds(value)
        } else {
            value as f64
        };
        let samples = self.reported.entry(metric).or_default();
        if samples.iter().all(|(known, _)| known != labels) {
            samples.push((labels.to_vec(), value));
        }
    }

    fn samples(&mut self, metric: &Metric) -> Vec<Sample> {
        if let Some(reported) = self.reported.remove(metric.name) {
            return reported;
        }
        let mut samples = self.interfaces.samples(metric);
        if let Some(cgroup) = &mut self.cgroup {
            let applies = match metric.name {
                "file_descriptors" | "processes" | "sockets" => !self.container.is_empty(),
                name if name.starts_with("cpu_cfs_") || name == "spec_cpu_quota" => {
                    cgroup.has_cpu_quota()
                }
                _ => true,
            };
            if applies {
                samples.extend(cgroup.samples(metric));
            }
        }
        samples
    }

    fn labels<'b>(&'b self, metric: &Metric, own: &'b [String]) -> Vec<(&'static str, &'b str)> {
        let mut labels = vec![
            ("container", self.container),
            ("id", &self.id),
            ("image", self.image),
            ("name", self.name),
            ("namespace", self.pod.map_or("", |it| &it.namespace)),
            ("pod", self.pod.map_or("", |it| &it.name)),
        ];
        labels.extend(
            metric
                .labels()
                .iter()
                .copied()
                .zip(own.iter().map(String::as_str)),
        );
        if metric.name == "cpu_usage_seconds_total" {
            labels.push(("cpu", "total"));
        } else if metric.name.starts_with("fs_") && own.is_empty() {
            labels.extend(self.device.as_deref().map(|it| ("device", it)));
        }
        labels.sort_unstable();
        labels
    }
}

/// Without the host's ends of the pods' links, which would add series with every pod.
fn interfaces(process: impl std::fmt::Display) -> Option<Interfaces> {
    let mut interfaces = Interfaces::of(process)?;
    interfaces.0.retain(|(name, _)| !name.starts_with("veth"));
    Some(interfaces)
}
