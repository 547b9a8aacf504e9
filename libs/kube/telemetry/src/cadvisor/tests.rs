//! The files' formats are those of the kernel's documentation of cgroups.

use super::*;

#[rustfmt::skip]
const V1: &[(&str, &str)] = &[
    ("cpu.stat", "nr_periods 40\nnr_throttled 30\nthrottled_time 2500000000\n"),
    ("cpu.cfs_quota_us", "5000\n"), ("cpu.cfs_period_us", "100000\n"), ("cpu.shares", "262144\n"),
    ("cpuacct.usage", "1250000000\n"), ("cpuacct.stat", "user 100\nsystem 25\n"),
    ("memory.usage_in_bytes", "900\n"), ("memory.limit_in_bytes", "9223372036854771712\n"),
    ("memory.stat", "cache 1\ntotal_cache 500\ntotal_rss_huge 1\ntotal_rss 300\ntotal_inactive_file 200\n"),
    ("memory.oom_control", "oom_kill_disable 0\nunder_oom 0\noom_kill 2\n"),
    ("blkio.throttle.io_service_bytes_recursive", "999:1 Read 512\n999:1 Write 4096\nTotal 4608\n"),
    ("blkio.throttle.io_serviced_recursive", "999:1 Read 1\n999:1 Write 8\nTotal 9\n"),
];
#[rustfmt::skip]
const V2: &[(&str, &str)] = &[
    ("cpu.stat", "usage_usec 1250000\nsystem_usec 250000\nnr_periods 40\nnr_throttled 30\nthrottled_usec 2500000\n"),
    ("cpu.max", "5000 100000\n"), ("cpu.weight", "10000\n"),
    ("memory.current", "900\n"), ("memory.max", "max\n"),
    ("memory.stat", "anon 300\nfile_mapped 1\nfile 500\ninactive_file 200\n"),
    ("memory.events", "max 9\noom 3\noom_kill 2\n"),
    ("io.stat", "999:0 999:1 rbytes=512 wbytes=4096 rios=1 wios=8\n"),
];

fn metric(name: &str) -> &'static Metric {
    METRICS.iter().find(|it| it.name == name).unwrap()
}

#[test]
fn both_versions_of_cgroups_give_the_same_values() {
    for (files, is_v2) in [(V1, false), (V2, true)] {
        let directory = tempfile::tempdir().unwrap();
        for (name, text) in files {
            fs::write(directory.path().join(name), text).unwrap();
        }
        let mut cgroup = Cgroup::new(vec![directory.path().into()], is_v2);
        for (name, value) in [
            ("cpu_cfs_periods_total", 40.0),
            ("cpu_cfs_throttled_periods_total", 30.0),
            ("cpu_cfs_throttled_seconds_total", 2.5),
            ("cpu_system_seconds_total", 0.25),
            ("cpu_usage_seconds_total", 1.25),
            ("memory_cache", 500.0),
            ("memory_rss", 300.0),
            ("memory_working_set_bytes", 700.0),
            ("oom_events_total", 2.0),
            ("spec_cpu_period", 100_000.0),
            ("spec_cpu_quota", 5000.0),
            ("spec_cpu_shares", 262_144.0),
            ("spec_memory_limit_bytes", 0.0),
        ] {
            assert_eq!(
                cgroup.samples(metric(name)),
                [(vec![], value)],
                "{name} {is_v2}"
            );
        }
        for (name, value) in [("fs_reads_bytes_total", 512.0), ("fs_writes_total", 8.0)] {
            assert_eq!(
                cgroup.samples(metric(name)),
                [(vec!["999:1".to_owned()], value)]
            );
        }
        assert_eq!(cgroup.samples(metric("memory_swap")), []);
        assert!(cgroup.has_cpu_quota() && cgroup.is_used());
    }
}

#[test]
fn network_metrics_are_columns_of_proc_net_dev() {
    let interfaces =
        Interfaces::parse("face |bytes\n lo: 1 1 1 1\n eth0: 10 11 12 13 0 0 0 0 20 21 22 23\n");
    for (name, value) in [
        ("network_receive_packets_total", 11.0),
        ("network_transmit_packets_dropped_total", 23.0),
    ] {
        assert_eq!(
            interfaces.samples(metric(name)),
            [(vec!["eth0".to_owned()], value)]
        );
    }
}
