//! The system containers of the Summary API: the kubelet's process, the runtime's, and the cgroup of all pods.
//!
//! Kubernetes reports the cgroups of the two processes. Pintle often shares its cgroup with a login session.

use jiff::Timestamp;
use osutil::process::Stat;
use procfs::process::Process;
use proto::cri::{CpuUsage, MemoryUsage, UInt64Value};
use telemetry::cadvisor::METRICS;
use tokio::net::UnixStream;

use super::node::Node;
use super::pods::Container;
use crate::base::config::Config;
use crate::host::cgroup;

/// In nanoseconds and bytes.
struct Usage {
    started: Option<Timestamp>,
    cpu: u64,
    memory: u64,
    working_set: u64,
    anonymous: u64,
}

/// Leaves out what cannot be read, such as a runtime in another PID namespace.
pub(super) async fn sample(
    node: &Node,
    runtime_endpoint: &str,
    cgroups: Option<&Config>,
) -> Vec<Container> {
    let runtime = listening_process(runtime_endpoint).await;
    let usages = [
        ("kubelet", of_process("self", node)),
        (
            "runtime",
            runtime.and_then(|pid| of_process(&pid.to_string(), node)),
        ),
        ("pods", cgroups.and_then(of_pods)),
    ];
    let timestamp = i64::try_from(node.time.as_nanosecond()).unwrap_or_default();
    let found = |(name, usage): (_, Option<Usage>)| Some(container(name, &usage?, timestamp));
    usages.into_iter().filter_map(found).collect()
}

fn container(name: &str, usage: &Usage, timestamp: i64) -> Container {
    let wrap = |value| UInt64Value { value };
    Container {
        id: name.to_owned(),
        name: name.to_owned(),
        started: usage.started,
        cpu: Some(CpuUsage {
            timestamp,
            usage_core_nano_seconds: Some(wrap(usage.cpu)),
            ..CpuUsage::default()
        }),
        memory: Some(MemoryUsage {
            timestamp,
            usage_bytes: Some(wrap(usage.memory)),
            working_set_bytes: Some(wrap(usage.working_set)),
            rss_bytes: Some(wrap(usage.anonymous)),
            ..MemoryUsage::default()
        }),
        ..Container::default()
    }
}

async fn listening_process(endpoint: &str) -> Option<i32> {
    let socket = UnixStream::connect(endpoint.trim_start_matches("unix://")).await;
    socket.ok()?.peer_cred().ok()?.pid()
}

fn of_process(process: &str, node: &Node) -> Option<Usage> {
    let stat = Stat::of(process)?;
    let found = Process::new_with_root(format!("/proc/{process}").into());
    let status = found.and_then(|it| it.status()).ok()?;
    Some(Usage {
        started: node.booted.checked_add(stat.started_after_boot()).ok(),
        cpu: stat.cpu.as_nanos().try_into().ok()?,
        memory: stat.resident_bytes,
        working_set: stat.resident_bytes,
        anonymous: status.rssanon? * 1024,
    })
}

fn of_pods(config: &Config) -> Option<Usage> {
    let [all, ..] = cgroup::classes(config);
    let mut cgroup = cgroup::measure(&all)?;
    let mut read = |name: &str, scale: f64| {
        let metric = METRICS.iter().find(|metric| metric.name == name)?;
        Some((cgroup.samples(metric).first()?.1 * scale) as u64)
    };
    Some(Usage {
        started: None,
        cpu: read("cpu_usage_seconds_total", 1e9)?,
        memory: read("memory_usage_bytes", 1.0)?,
        working_set: read("memory_working_set_bytes", 1.0)?,
        anonymous: read("memory_rss", 1.0)?,
    })
}
