//! CRI `ListMetricDescriptors` and `ListPodSandboxMetrics`. Values are read on request; nothing is collected between.

mod table;

use std::collections::HashMap;
use std::fs;
use std::path::PathBuf;

use proto::cri::{
    ContainerMetrics, LinuxContainerResources, Metric, MetricDescriptor, PodSandboxMetrics,
    UInt64Value,
};

use self::table::{Computed, Definition, DiskValue, Source};
use super::{Container, Runtime, State, container, now, pod, stats, store};
use crate::cgroup::usage;
use crate::spec::Group;

/// The labels of every sample.
const LABELS: [&str; 6] = ["id", "name", "image", "container", "pod", "namespace"];

/// cgroup v1 shows the absence of a limit as a number above this one.
const UNLIMITED: u64 = 1 << 60;

/// The values of a metric's own labels, and its value.
type Sample = (Vec<String>, u64);

/// A running container, while it is measured.
struct Measured {
    groups: Vec<Group>,
    /// The cgroup files that have been read, by name.
    files: HashMap<&'static str, String>,
    resources: LinuxContainerResources,
    upper: PathBuf,
    started_at: i64,
}

/// Describes all metrics.
pub(super) fn descriptors() -> Vec<MetricDescriptor> {
    let describe = |metric: &Definition| {
        let labels = LABELS.iter().chain(metric.source.labels());
        MetricDescriptor {
            name: format!("container_{}", metric.name),
            help: metric.help.to_owned(),
            label_keys: labels.map(ToString::to_string).collect(),
        }
    };
    table::ALL.iter().map(describe).collect()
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
        let interfaces = stats::interfaces(pod.shim).unwrap_or_default();
        let metadata = pod.config.metadata.clone().unwrap_or_default();
        let labels = [
            pod::parent(&pod.config),
            &pod.id,
            "",
            "",
            &metadata.name,
            &metadata.namespace,
        ];
        let metrics = collect(labels, |source| match source {
            Source::Network(column) => {
                let sample = |(name, row): &(String, Vec<u64>)| {
                    Some((vec![name.clone()], *row.get(column)?))
                };
                interfaces.iter().filter_map(sample).collect()
            }
            _ => Vec::new(),
        });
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
        let mut measured = Measured {
            groups: self.tree.group(&group),
            files: HashMap::new(),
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
            metrics: collect(labels.map(String::as_str), |source| {
                measured.samples(source)
            }),
            container_id: record.id,
        })
    }
}

fn collect(labels: [&str; 6], mut samples: impl FnMut(Source) -> Vec<Sample>) -> Vec<Metric> {
    let mut metrics = Vec::new();
    for metric in table::ALL {
        metrics.extend(
            samples(metric.source)
                .into_iter()
                .map(|(own, value)| Metric {
                    name: format!("container_{}", metric.name),
                    // CRI's value for a sample that is not from a cache.
                    timestamp: 0,
                    metric_type: metric.kind.into(),
                    label_values: labels.map(str::to_owned).into_iter().chain(own).collect(),
                    value: Some(UInt64Value { value }),
                }),
        );
    }
    metrics
}

impl Measured {
    fn samples(&mut self, source: Source) -> Vec<Sample> {
        let value = match source {
            Source::Network(_) => return Vec::new(),
            Source::Io(v1, v2) => return self.by_device(v1, v2),
            Source::Other(computed) => return self.computed(computed),
            Source::Cgroup(versions) => {
                let (place, units) = versions[usize::from(self.is_v2())];
                let (file, key) = place.split_once(' ').unwrap_or((place, ""));
                let mut lines = self.file(file).lines();
                let value =
                    lines.find_map(|line| line.strip_prefix(key)?.trim().parse::<u64>().ok());
                value
                    .filter(|value| *value < UNLIMITED)
                    .map(|value| value / units)
            }
            Source::Disk(value) => rustix::fs::statvfs(&self.upper)
                .ok()
                .map(|disk| match value {
                    DiskValue::Used => stats::disk(&self.upper).0,
                    DiskValue::Size => disk.f_blocks * disk.f_frsize,
                    DiskValue::Inodes => disk.f_files,
                    DiskValue::FreeInodes => disk.f_ffree,
                }),
        };
        vec![(Vec::new(), value.unwrap_or(0))]
    }

    fn computed(&mut self, computed: Computed) -> Vec<Sample> {
        let seconds = |nanoseconds: i64| nanoseconds.unsigned_abs() / 1_000_000_000;
        let value = match computed {
            Computed::BlockBytes => {
                let mut samples = Vec::new();
                for (operation, v1, v2) in [
                    ("Read", "blkio.throttle.io_service_bytes Read", "rbytes"),
                    ("Write", "blkio.throttle.io_service_bytes Write", "wbytes"),
                ] {
                    for (mut labels, value) in self.by_device(v1, v2) {
                        labels.push(operation.to_owned());
                        samples.push((labels, value));
                    }
                }
                return samples;
            }
            Computed::PageFaults => {
                let usage = usage::read(&self.groups);
                let faults = [
                    ("pgfault", usage.page_faults),
                    ("pgmajfault", usage.major_page_faults),
                ];
                return faults
                    .map(|(kind, value)| (vec![kind.to_owned()], value))
                    .into();
            }
            Computed::WorkingSet => {
                let usage = usage::read(&self.groups);
                usage.memory.saturating_sub(usage.inactive_file)
            }
            Computed::CpuPeriod => self.resources.cpu_period.unsigned_abs(),
            Computed::CpuShares => self.resources.cpu_shares.unsigned_abs(),
            Computed::LastSeen => seconds(now()),
            Computed::StartTime => seconds(self.started_at),
            Computed::Processes => self.file("cgroup.procs").lines().count() as u64,
            Computed::Descriptors => self.descriptors().count() as u64,
            Computed::Sockets => {
                let targets = self
                    .descriptors()
                    .filter_map(|entry| fs::read_link(entry.path()).ok());
                let is_socket = |target: &PathBuf| target.to_string_lossy().starts_with("socket:");
                targets.filter(is_socket).count() as u64
            }
        };
        vec![(Vec::new(), value)]
    }

    /// v1 has lines like `8:0 Read 4096`, and v2 like `8:0 rbytes=4096 wbytes=0`.
    fn by_device(&mut self, v1: &'static str, v2: &str) -> Vec<Sample> {
        let (file, key) = match v1.split_once(' ') {
            Some(place) if !self.is_v2() => place,
            _ => ("io.stat", v2),
        };
        let sample = |line: &str| {
            let mut words = line.split([' ', '=']);
            let device = words.next()?.to_owned();
            let value = words.skip_while(|word| *word != key).nth(1)?;
            Some((vec![device], value.parse().ok()?))
        };
        self.file(file).lines().filter_map(sample).collect()
    }

    fn descriptors(&mut self) -> impl Iterator<Item = fs::DirEntry> {
        let processes = self.file("cgroup.procs").lines();
        let directories = processes.filter_map(|pid| fs::read_dir(format!("/proc/{pid}/fd")).ok());
        directories.flatten().flatten()
    }

    /// A file of the container's cgroup, from the first hierarchy that has it; empty if none does.
    fn file(&mut self, name: &'static str) -> &str {
        self.files.entry(name).or_insert_with(|| {
            let read = |group: &Group| fs::read_to_string(group.directory.join(name)).ok();
            self.groups.iter().find_map(read).unwrap_or_default()
        })
    }

    fn is_v2(&self) -> bool {
        self.groups.iter().any(|group| group.hierarchy.is_none())
    }
}
