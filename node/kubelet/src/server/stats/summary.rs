//! The Summary API (`/stats/summary`), in the `stats/v1alpha1` format of Kubernetes.

use std::collections::BTreeMap;

use jiff::Timestamp;
use proto::cri::{CpuUsage, FilesystemUsage, MemoryUsage, NetworkUsage, SwapUsage};
use serde_json::{Map, Value, json};

use super::node::{Disk, Interface, Node};
use super::pods::{Container, Pod, number};
use super::volumes::Usage;
use crate::state::pod_files::{PodFiles, Size};

/// Builds the summary. With `is_short` it has only CPU and memory.
pub(super) fn write(
    name: &str,
    node: &Node,
    rate: Option<u64>,
    pods: &[Pod],
    images: Option<&(Disk, u64)>,
    is_short: bool,
) -> Value {
    let (time, memory) = (rfc3339(node.time), &node.memory);
    let mut own = json!({
        "nodeName": name,
        "startTime": rfc3339(node.booted),
        "cpu": {"time": time, "usageNanoCores": rate, "usageCoreNanoSeconds": node.cpu},
        "memory": {
            "time": time,
            "availableBytes": memory.total.saturating_sub(memory.working_set),
            "usageBytes": memory.used,
            "workingSetBytes": memory.working_set,
            "rssBytes": memory.anonymous,
            "pageFaults": memory.faults,
            "majorPageFaults": memory.major_faults,
        },
        "swap": {
            "time": time,
            "swapAvailableBytes": memory.swap_total - memory.swap_used,
            "swapUsageBytes": memory.swap_used,
        },
    });
    if !is_short {
        let images = images.map(|(images, used)| disk(&time, images, *used));
        own["network"] = interfaces(&time, &node.network);
        own["fs"] = disk(&time, &node.disk, node.disk.used);
        own["runtime"] = json!({"imageFs": images, "containerFs": images});
        own["rlimit"] =
            json!({"time": time, "maxpid": node.processes.0, "curproc": node.processes.1});
    }
    let pods: Vec<Value> = pods.iter().map(|it| pod(it, node, is_short)).collect();
    let mut summary = json!({"node": own, "pods": pods});
    prune(&mut summary);
    summary
}

/// Adds the system containers to the node of a summary.
pub(super) fn add_system_containers(summary: &mut Value, node: &Node, system: &[Container]) {
    let mut containers = system.iter().map(|it| container(it, node, true)).collect();
    prune(&mut containers);
    summary["node"]["systemContainers"] = containers;
}

/// Adds the usage of their PVCs to the pods of a summary.
pub(super) fn add_volumes(summary: &mut Value, time: Timestamp, usages: &[Usage]) {
    for pod in summary["pods"].as_array_mut().into_iter().flatten() {
        let own = usages
            .iter()
            .filter(|(claim, _)| pod["podRef"]["uid"] == claim.pod_uid);
        let volumes = own.map(|(claim, usage)| {
            let mut volume = disk(&rfc3339(time), usage, usage.used);
            volume["name"] = json!(claim.volume);
            volume["pvcRef"] = json!({"name": claim.name, "namespace": claim.namespace});
            volume
        });
        let volumes: Vec<Value> = volumes.collect();
        if !volumes.is_empty() {
            pod["volume"] = volumes.into();
        }
    }
}

/// Adds emptyDirs and logs to the pods of a summary, and to their ephemeral storage.
pub(super) fn add_local_files(summary: &mut Value, node: &Node, all: &BTreeMap<String, PodFiles>) {
    let stats = |size: Size| {
        let mut stats = disk(&rfc3339(node.time), &node.disk, size.bytes.unsigned_abs());
        stats["inodesUsed"] = size.inodes.into();
        stats
    };
    for pod in summary["pods"].as_array_mut().into_iter().flatten() {
        let Some(files) = pod["podRef"]["uid"].as_str().and_then(|uid| all.get(uid)) else {
            continue;
        };
        let mut total = files.total();
        for container in pod["containers"].as_array_mut().into_iter().flatten() {
            let layer = |field: &str| container["rootfs"][field].as_u64().unwrap_or(0);
            total = total + Size::new(layer("usedBytes"), layer("inodesUsed"));
            if let Some(logs) = container["name"].as_str().and_then(|it| files.logs.get(it)) {
                container["logs"] = stats(*logs);
            }
        }
        pod["ephemeral-storage"] = stats(total);
        for (name, size) in &files.volumes {
            let mut volume = stats(*size);
            volume["name"] = json!(name);
            match &mut pod["volume"] {
                Value::Array(volumes) => volumes.push(volume),
                none => *none = json!([volume]),
            }
        }
    }
}

/// Removes null fields.
fn prune(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, value| !value.is_null());
            fields.values_mut().for_each(prune);
        }
        Value::Array(items) => items.iter_mut().for_each(prune),
        _ => {}
    }
}

/// A time as the API writes it: in seconds.
fn rfc3339(time: Timestamp) -> String {
    let whole = Timestamp::from_second(time.as_second());
    whole.unwrap_or_default().to_string()
}

fn at(nanoseconds: i64) -> String {
    rfc3339(Timestamp::from_nanosecond(nanoseconds.into()).unwrap_or_default())
}

fn disk(time: &str, disk: &Disk, used: u64) -> Value {
    json!({
        "time": time,
        "availableBytes": disk.available,
        "capacityBytes": disk.total,
        "usedBytes": used,
        "inodesFree": disk.inodes_free,
        "inodes": disk.inodes,
        "inodesUsed": disk.inodes.saturating_sub(disk.inodes_free),
    })
}

fn interfaces(time: &str, all: &[Interface]) -> Value {
    let all: Vec<Value> = all
        .iter()
        .map(|it| {
            json!({"name": it.name, "rxBytes": it.received, "rxErrors": it.receive_errors,
                "txBytes": it.sent, "txErrors": it.send_errors})
        })
        .collect();
    network(time, all)
}

/// The first interface, and all of them.
fn network(time: &str, all: Vec<Value>) -> Value {
    let first = all.first().and_then(Value::as_object).cloned();
    let mut stats = first.unwrap_or_default();
    stats.insert("time".to_owned(), time.into());
    stats.insert("interfaces".to_owned(), all.into());
    stats.into()
}

fn pod(pod: &Pod, node: &Node, is_short: bool) -> Value {
    let mut stats = json!({
        "podRef": {"name": pod.name, "namespace": pod.namespace, "uid": pod.uid},
        "startTime": pod.started.map(rfc3339),
        "containers": pod.containers.iter().map(|it| container(it, node, is_short)).collect::<Vec<_>>(),
        "cpu": pod.cpu.as_ref().map(cpu),
        "memory": pod.memory.as_ref().map(memory),
    });
    if !is_short {
        stats["network"] = pod.network.as_ref().map(traffic).into();
        stats["process_stats"] = pod
            .processes
            .map(|count| json!({"process_count": count}))
            .into();
        let files: Vec<_> = pod
            .containers
            .iter()
            .filter_map(|it| it.files.as_ref())
            .collect();
        let used = files.iter().filter_map(|it| number(&it.used_bytes)).sum();
        stats["ephemeral-storage"] = disk(&rfc3339(node.time), &node.disk, used);
    }
    stats
}

fn container(container: &Container, node: &Node, is_short: bool) -> Value {
    let mut stats = json!({
        "name": container.name,
        "startTime": container.started.map(rfc3339),
        "cpu": container.cpu.as_ref().map(cpu),
        "memory": container.memory.as_ref().map(memory),
        "swap": container.swap.as_ref().map(swap),
    });
    if !is_short {
        stats["rootfs"] = container
            .files
            .as_ref()
            .map(|it| files(it, &node.disk))
            .into();
    }
    stats
}

fn cpu(usage: &CpuUsage) -> Value {
    json!({
        "time": at(usage.timestamp),
        "usageNanoCores": number(&usage.usage_nano_cores),
        "usageCoreNanoSeconds": number(&usage.usage_core_nano_seconds),
    })
}

fn memory(usage: &MemoryUsage) -> Value {
    json!({
        "time": at(usage.timestamp),
        "availableBytes": number(&usage.available_bytes),
        "usageBytes": number(&usage.usage_bytes),
        "workingSetBytes": number(&usage.working_set_bytes),
        "rssBytes": number(&usage.rss_bytes),
        "pageFaults": number(&usage.page_faults),
        "majorPageFaults": number(&usage.major_page_faults),
    })
}

fn swap(usage: &SwapUsage) -> Value {
    json!({
        "time": at(usage.timestamp),
        "swapAvailableBytes": number(&usage.swap_available_bytes),
        "swapUsageBytes": number(&usage.swap_usage_bytes),
    })
}

fn files(usage: &FilesystemUsage, on: &Disk) -> Value {
    let mut stats = disk(
        &at(usage.timestamp),
        on,
        number(&usage.used_bytes).unwrap_or(0),
    );
    stats["inodesUsed"] = number(&usage.inodes_used).into();
    stats
}

fn traffic(usage: &NetworkUsage) -> Value {
    let all = usage.default_interface.iter().chain(&usage.interfaces);
    let all = all.map(|it| {
        let fields = [
            ("name", Value::from(it.name.as_str())),
            ("rxBytes", number(&it.rx_bytes).into()),
            ("rxErrors", number(&it.rx_errors).into()),
            ("txBytes", number(&it.tx_bytes).into()),
            ("txErrors", number(&it.tx_errors).into()),
        ];
        let fields = fields
            .into_iter()
            .map(|(name, value)| (name.to_owned(), value));
        fields.collect::<Map<_, _>>().into()
    });
    network(&at(usage.timestamp), all.collect())
}
