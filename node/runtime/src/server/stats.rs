//! CRI container and pod stats: CPU and memory from cgroups, network from the pod's namespace, and disk from the
//! container's writable layer, with the other files of the runtime's that it can write to.

use std::path::Path;

use proto::cri::{
    ContainerAttributes, ContainerStats, CpuUsage, FilesystemIdentifier, FilesystemUsage,
    LinuxPodSandboxStats, MemoryUsage, NetworkInterfaceUsage, NetworkUsage, PodSandboxAttributes,
    PodSandboxStats, ProcessUsage, UInt64Value,
};
use telemetry::cadvisor::Interfaces;

use super::{Container, Error, Runtime, State, container, now, pod, store};
use crate::cgroup::usage::{self, Usage};

impl Runtime {
    pub(super) fn container_stats(&self, container: &Container) -> Result<ContainerStats, Error> {
        let record = container.record.lock().clone();
        let sandbox = self.pod(&record.pod)?;
        let pod = sandbox.record.lock().clone();
        let groups = self.tree.group(&container::group(&pod, &record.id));
        let running = matches!(*container.state.borrow(), State::Running(_));
        let usage = (running && !groups.is_empty()).then(|| match pod.is_gvisor {
            true => self.share_of_sandbox(&sandbox, &record.id),
            false => usage::read(&groups),
        });
        let directory = self.paths.container(&record.id);
        let [layer, volumes] = ["upper", "volumes"].map(|name| disk(&directory.join(name)));
        let bytes = layer.0 + volumes.0 + super::files::growth(&self.paths.pod(&record.pod));
        let files = layer.1 + volumes.1;
        Ok(ContainerStats {
            attributes: Some(ContainerAttributes {
                id: record.id,
                metadata: record.config.metadata,
                labels: record.config.labels,
                annotations: record.config.annotations,
            }),
            cpu: usage.as_ref().map(cpu),
            memory: usage.as_ref().map(memory),
            writable_layer: Some(FilesystemUsage {
                timestamp: now(),
                fs_id: Some(FilesystemIdentifier {
                    mountpoint: self.paths.root.to_string_lossy().into_owned(),
                }),
                used_bytes: value(bytes),
                inodes_used: value(files),
            }),
            ..ContainerStats::default()
        })
    }

    pub(super) fn pod_stats(&self, record: store::Pod) -> PodSandboxStats {
        let parent = self.tree.group(pod::parent(&record.config));
        let usage = usage::read(&parent);
        let containers = self.containers_of(&record.id);
        let running = containers
            .iter()
            .filter(|one| matches!(*one.state.borrow(), State::Running(_)));
        let containers = running.filter_map(|one| self.container_stats(one).ok());
        PodSandboxStats {
            linux: Some(LinuxPodSandboxStats {
                cpu: Some(cpu(&usage)),
                memory: Some(memory(&usage)),
                network: network(record.shim),
                process: Some(ProcessUsage {
                    timestamp: now(),
                    process_count: value(usage.processes),
                }),
                containers: containers.collect(),
                io: None,
            }),
            attributes: Some(PodSandboxAttributes {
                id: record.id,
                metadata: record.config.metadata,
                labels: record.config.labels,
                annotations: record.config.annotations,
            }),
        }
    }
}

fn value(value: u64) -> Option<UInt64Value> {
    Some(UInt64Value { value })
}

fn cpu(usage: &Usage) -> CpuUsage {
    CpuUsage {
        timestamp: now(),
        usage_core_nano_seconds: value(usage.cpu_nanoseconds),
        ..CpuUsage::default()
    }
}

fn memory(usage: &Usage) -> MemoryUsage {
    let working_set = usage.memory.saturating_sub(usage.inactive_file);
    MemoryUsage {
        timestamp: now(),
        working_set_bytes: value(working_set),
        available_bytes: usage
            .memory_max
            .and_then(|max| value(max.saturating_sub(working_set))),
        usage_bytes: value(usage.memory),
        rss_bytes: value(usage.anonymous),
        page_faults: value(usage.page_faults),
        major_page_faults: value(usage.major_page_faults),
        psi: None,
    }
}

fn network(process: i32) -> Option<NetworkUsage> {
    let interfaces = Interfaces::of(process)?
        .0
        .into_iter()
        .filter_map(|(name, numbers)| {
            Some(NetworkInterfaceUsage {
                name,
                rx_bytes: value(*numbers.first()?),
                rx_errors: value(*numbers.get(2)?),
                tx_bytes: value(*numbers.get(8)?),
                tx_errors: value(*numbers.get(10)?),
            })
        });
    let mut interfaces: Vec<_> = interfaces.collect();
    let first = interfaces.iter().position(|one| one.name == "eth0");
    Some(NetworkUsage {
        timestamp: now(),
        default_interface: first.map(|index| interfaces.remove(index)),
        interfaces,
    })
}

/// Bytes and inodes of a directory that a container writes to. One that is too deep to measure is charged with all that
/// its file system holds, so that depth evades no limit.
pub(super) fn disk(directory: &Path) -> (u64, u64) {
    match beneath::usage(directory) {
        Ok(usage) => (usage.bytes, usage.inodes),
        Err(beneath::Error::TooDeep(_)) => rustix::fs::statvfs(directory).map_or((0, 0), |all| {
            let blocks = all.f_blocks.saturating_sub(all.f_bfree);
            (
                blocks * all.f_frsize,
                all.f_files.saturating_sub(all.f_ffree),
            )
        }),
        Err(error) => {
            tracing::warn!(directory = %directory.display(), %error, "failed to measure disk usage");
            (0, 0)
        }
    }
}
