//! cAdvisor's container metrics, and where each value comes from.

use self::Kind::{Counter, Gauge};
use self::Source::{Cgroup, Io, Network, Other, Runtime};

/// One metric.
#[derive(Debug)]
pub struct Metric {
    /// Its name, without the prefix `container_`.
    pub name: &'static str,
    /// Its description.
    pub help: &'static str,
    kind: Kind,
    pub(super) source: Source,
}

#[derive(Debug, PartialEq, Eq)]
enum Kind {
    Counter,
    Gauge,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Source {
    /// A file of cgroup v1 and one of v2, each as `file` or `file key`, with the number of its units in the metric's.
    Cgroup([(&'static str, u64); 2]),
    /// The same for a counter per block device, in a file of v1 and under a key of v2's `io.stat`.
    Io(&'static str, &'static str),
    /// A column of `/proc/net/dev`.
    Network(usize),
    Other(Computed),
    /// Only the container runtime knows it.
    Runtime,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Computed {
    BlockBytes,
    CpuPeriod,
    CpuShares,
    Descriptors,
    LastSeen,
    PageFaults,
    Processes,
    Sockets,
    WorkingSet,
}

const MICROS: u64 = 1_000_000;
const NANOS: u64 = 1_000_000_000;
/// `USER_HZ`, which is the same on all supported architectures.
const TICKS: u64 = 100;

const fn plain(v1: &'static str, v2: &'static str) -> Source {
    Cgroup([(v1, 1), (v2, 1)])
}

const fn metric(name: &'static str, kind: Kind, help: &'static str, source: Source) -> Metric {
    Metric {
        name,
        help,
        kind,
        source,
    }
}

/// All metrics, by name.
#[rustfmt::skip]
pub const METRICS: &[Metric] = &[
    metric("blkio_device_usage_total", Counter, "Bytes transferred, by block device and operation", Other(Computed::BlockBytes)),
    metric("cpu_cfs_periods_total", Counter, "CPU quota periods that have passed", plain("cpu.stat nr_periods", "cpu.stat nr_periods")),
    metric("cpu_cfs_throttled_periods_total", Counter, "Periods in which the CPU quota ran out", plain("cpu.stat nr_throttled", "cpu.stat nr_throttled")),
    metric("cpu_cfs_throttled_seconds_total", Counter, "Time spent waiting for CPU quota", Cgroup([("cpu.stat throttled_time", NANOS), ("cpu.stat throttled_usec", MICROS)])),
    metric("cpu_system_seconds_total", Counter, "CPU time in the kernel", Cgroup([("cpuacct.stat system", TICKS), ("cpu.stat system_usec", MICROS)])),
    metric("cpu_usage_seconds_total", Counter, "CPU time", Cgroup([("cpuacct.usage", NANOS), ("cpu.stat usage_usec", MICROS)])),
    metric("cpu_user_seconds_total", Counter, "CPU time in user space", Cgroup([("cpuacct.stat user", TICKS), ("cpu.stat user_usec", MICROS)])),
    metric("file_descriptors", Gauge, "Open file descriptors", Other(Computed::Descriptors)),
    metric("fs_inodes_free", Gauge, "Free inodes on the file system of the writable layer", Runtime),
    metric("fs_inodes_total", Gauge, "Inodes on the file system of the writable layer", Runtime),
    metric("fs_limit_bytes", Gauge, "Size of the file system of the writable layer", Runtime),
    metric("fs_reads_bytes_total", Counter, "Bytes read from a block device", Io("blkio.throttle.io_service_bytes_recursive Read", "rbytes")),
    metric("fs_reads_total", Counter, "Reads from a block device", Io("blkio.throttle.io_serviced_recursive Read", "rios")),
    metric("fs_usage_bytes", Gauge, "Size of the writable layer", Runtime),
    metric("fs_writes_bytes_total", Counter, "Bytes written to a block device", Io("blkio.throttle.io_service_bytes_recursive Write", "wbytes")),
    metric("fs_writes_total", Counter, "Writes to a block device", Io("blkio.throttle.io_serviced_recursive Write", "wios")),
    metric("last_seen", Gauge, "Unix time of this sample", Other(Computed::LastSeen)),
    metric("memory_cache", Gauge, "Bytes of page cache", plain("memory.stat total_cache", "memory.stat file")),
    metric("memory_failcnt", Counter, "Times that the memory limit was reached", plain("memory.failcnt", "memory.events max")),
    metric("memory_failures_total", Counter, "Page faults", Other(Computed::PageFaults)),
    metric("memory_kernel_usage", Gauge, "Bytes of kernel memory", plain("memory.kmem.usage_in_bytes", "memory.stat kernel")),
    metric("memory_mapped_file", Gauge, "Bytes of mapped files", plain("memory.stat total_mapped_file", "memory.stat file_mapped")),
    metric("memory_max_usage_bytes", Gauge, "Peak of memory usage", plain("memory.max_usage_in_bytes", "memory.peak")),
    metric("memory_rss", Gauge, "Bytes of anonymous memory", plain("memory.stat total_rss", "memory.stat anon")),
    metric("memory_swap", Gauge, "Bytes of swap in use", plain("memory.stat total_swap", "memory.swap.current")),
    metric("memory_usage_bytes", Gauge, "Memory in use, with the page cache", plain("memory.usage_in_bytes", "memory.current")),
    metric("memory_working_set_bytes", Gauge, "Memory in use, without inactive files", Other(Computed::WorkingSet)),
    metric("network_receive_bytes_total", Counter, "Bytes received", Network(0)),
    metric("network_receive_errors_total", Counter, "Errors in receiving", Network(2)),
    metric("network_receive_packets_dropped_total", Counter, "Incoming packets dropped", Network(3)),
    metric("network_receive_packets_total", Counter, "Packets received", Network(1)),
    metric("network_transmit_bytes_total", Counter, "Bytes sent", Network(8)),
    metric("network_transmit_errors_total", Counter, "Errors in sending", Network(10)),
    metric("network_transmit_packets_dropped_total", Counter, "Outgoing packets dropped", Network(11)),
    metric("network_transmit_packets_total", Counter, "Packets sent", Network(9)),
    metric("oom_events_total", Counter, "Processes killed for lack of memory", plain("memory.oom_control oom_kill", "memory.events oom_kill")),
    metric("processes", Gauge, "Running processes", Other(Computed::Processes)),
    metric("sockets", Gauge, "Open sockets", Other(Computed::Sockets)),
    metric("spec_cpu_period", Gauge, "CPU quota period in microseconds", Other(Computed::CpuPeriod)),
    metric("spec_cpu_quota", Gauge, "Microseconds of CPU time allowed per period", plain("cpu.cfs_quota_us", "cpu.max")),
    metric("spec_cpu_shares", Gauge, "Requested CPU shares", Other(Computed::CpuShares)),
    metric("spec_memory_limit_bytes", Gauge, "Memory limit; 0 for none", plain("memory.limit_in_bytes", "memory.max")),
    metric("spec_memory_reservation_limit_bytes", Gauge, "Memory that is protected from reclaim; 0 for none", plain("memory.soft_limit_in_bytes", "memory.min")),
    metric("spec_memory_swap_limit_bytes", Gauge, "Swap limit, which on cgroup v1 includes memory; 0 for none", plain("memory.memsw.limit_in_bytes", "memory.swap.max")),
    metric("start_time_seconds", Gauge, "Unix time of the container's start", Runtime),
    metric("threads", Gauge, "Running threads", plain("pids.current", "pids.current")),
    metric("threads_max", Gauge, "Thread limit; 0 for none", plain("pids.max", "pids.max")),
];

impl Metric {
    /// Whether it is a counter, and not a gauge.
    #[must_use]
    pub fn is_counter(&self) -> bool {
        self.kind == Counter
    }

    /// The labels that distinguish the samples of one container or pod.
    #[must_use]
    pub fn labels(&self) -> &'static [&'static str] {
        match self.source {
            Io(..) => &["device"],
            Network(_) => &["interface"],
            Other(Computed::BlockBytes) => &["device", "operation", "major", "minor"],
            Other(Computed::PageFaults) => &["failure_type", "scope"],
            _ => &[],
        }
    }
}
