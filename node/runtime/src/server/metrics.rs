//! CRI `ListMetricDescriptors` and `ListPodSandboxMetrics`. Values are read on request; nothing is collected between.

use std::path::PathBuf;

use proto::cri::{
    ContainerMetrics, LinuxContainerResources, Metric, MetricDescriptor, MetricType,
    PodSandboxMetrics, UInt64Value,
};
use telemetry::cadvisor::{Cgroup, Interfaces, METRICS, Metric as Definition, Sample};

use super::{Container, Runtime, State, container, pod, stats, store};

/// The labels of every sample.
const LABELS: [&str; 6] = ["id", "name", "image", "container", "pod", "namespace"];

/// A running container, while it is measured.
struct Measured {
    cgroup: Cgroup,
    resources: LinuxContainerResources,
    upper: PathBuf,
    started_at: i64,
}

/// Describes all metrics.
pub(super) fn descriptors() -> Vec<MetricDescriptor> {
    let describe = |metric: &Definition| {
        let labels = LABELS.iter().chain(metric.labels());
        MetricDescriptor {
            name: format!("container_{}", metric.name),
            help: metric.help.to_owned(),
            label_keys: labels.map(ToString::to_string).collect(),
        }
    };
    METRICS.iter().map(describe).collect()
}

impl Runtime {
    /// Measures all ready pods and their running containers.
    pub(super) fn metrics(&self) -> Vec<PodSandboxMetrics> {
        let pods: Vec<_> = self.pods.lock().values().cloned().collect();
        let pods = pods.iter().map(|pod| pod.record.lock().clone());
        pods.filter(|pod| pod.ready)
            .map(|pod| self.pod_metrics(&pod))
            .collect()
    }

    fn pod_metrics(&self, pod: &store::Pod) -> PodSandboxMetrics {
        let interfaces = Interfaces::of(pod.shim).unwrap_or_default();
        let metadata = pod.config.metadata.clone().unwrap_or_default();
        let labels = [
            pod::parent(&pod.config),
            &pod.id,
            "",
            "",
            &metadata.name,
            &metadata.namespace,
        ];
        let metrics = collect(labels, |metric| interfaces.samples(metric));
        let containers = self.containers_of(&pod.id);
        let containers = containers
            .iter()
            .filter_map(|container| self.container_metrics(pod, container));
        PodSandboxMetrics {
            pod_sandbox_id: pod.id.clone(),
            metrics,
            container_metrics: containers.collect(),
        }
    }

    fn container_metrics(
        &self,
        pod: &store::Pod,
        container: &Container,
    ) -> Option<ContainerMetrics> {
        let State::Running(running) = container.state.borrow().clone() else {
            return None;
        };
        let record = container.record.lock().clone();
        if pod.is_gvisor {
            // Its cgroup is empty: the sandbox's has the processes.
            return None;
        }
        let group = container::group(pod, &record.id);
        let groups = self.tree.group(&group);
        let is_v2 = groups.iter().any(|it| it.hierarchy.is_none());
        let mut measured = Measured {
            cgroup: Cgroup::new(groups.into_iter().map(|it| it.directory).collect(), is_v2),
            resources: record.resources.unwrap_or_default(),
            upper: self.paths.container(&record.id).join("upper"),
            started_at: running.at,
        };
        let (of_pod, own) = (pod.config.metadata.as_ref()?, record.config.metadata?);
        let image = record.config.image?.user_specified_image;
        let labels = [
            &group,
            &record.id,
            &image,
            &own.name,
            &of_pod.name,
            &of_pod.namespace,
        ];
        Some(ContainerMetrics {
            metrics: collect(labels.map(String::as_str), |metric| {
                measured.samples(metric)
            }),
            container_id: record.id,
        })
    }
}

fn collect(labels: [&str; 6], mut samples: impl FnMut(&Definition) -> Vec<Sample>) -> Vec<Metric> {
    let mut metrics = Vec::new();
    for metric in METRICS {
        let kind = if metric.is_counter() {
            MetricType::Counter
        } else {
            MetricType::Gauge
        };
        metrics.extend(samples(metric).into_iter().map(|(own, value)| Metric {
            name: format!("container_{}", metric.name),
            // CRI's value for a sample that is not from a cache.
            timestamp: 0,
            metric_type: kind.into(),
            label_values: labels.map(str::to_owned).into_iter().chain(own).collect(),
            value: Some(UInt64Value {
                value: value as u64,
            }),
        }));
    }
    metrics
}

impl Measured {
    fn samples(&mut self, metric: &Definition) -> Vec<Sample> {
        let disk = || rustix::fs::statvfs(&self.upper);
        let value = match metric.name {
            "fs_inodes_free" => disk().map_or(0, |it| it.f_ffree),
            "fs_inodes_total" => disk().map_or(0, |it| it.f_files),
            "fs_limit_bytes" => disk().map_or(0, |it| it.f_blocks * it.f_frsize),
            "fs_usage_bytes" => stats::disk(&self.upper).0,
            "spec_cpu_period" => self.resources.cpu_period.unsigned_abs(),
            "spec_cpu_shares" => self.resources.cpu_shares.unsigned_abs(),
            "start_time_seconds" => self.started_at.unsigned_abs() / 1_000_000_000,
            _ => match self.cgroup.samples(metric) {
                // CRI clients expect a sample of each described metric.
                none if none.is_empty() && metric.labels().is_empty() => 0,
                samples => return samples,
            },
        };
        vec![(Vec::new(), value as f64)]
    }
}
