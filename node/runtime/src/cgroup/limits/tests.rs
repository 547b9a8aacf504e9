use proto::cri::LinuxContainerResources;

use super::{v1_files, v2_files, weight};

fn resources() -> LinuxContainerResources {
    LinuxContainerResources {
        cpu_shares: 1024,
        cpu_quota: 20_000,
        cpu_period: 100_000,
        memory_limit_in_bytes: 64 << 20,
        ..LinuxContainerResources::default()
    }
}

fn texts(files: Vec<(String, String)>) -> Vec<String> {
    let join = |(file, value)| format!("{file}={value}");
    files.into_iter().map(join).collect()
}

#[test]
fn both_versions_get_the_same_limits() {
    assert_eq!(
        texts(v1_files("cpu", &resources())),
        [
            "cpu.shares=1024",
            "cpu.cfs_period_us=100000",
            "cpu.cfs_quota_us=20000"
        ]
    );
    assert_eq!(
        texts(v1_files("memory", &resources())),
        ["memory.limit_in_bytes=67108864"]
    );
    assert_eq!(
        texts(v2_files(&resources())),
        [
            "memory.max=67108864",
            "cpu.weight=39",
            "cpu.max=20000 100000"
        ]
    );
}

#[test]
fn unset_limits_are_not_written() {
    assert!(v2_files(&LinuxContainerResources::default()).is_empty());
    assert!(v1_files("cpu", &LinuxContainerResources::default()).is_empty());
}

#[test]
fn weights_span_the_whole_range() {
    assert_eq!((weight(2), weight(262_144)), (1, 10_000));
}
