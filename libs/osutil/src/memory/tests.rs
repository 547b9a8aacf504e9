use super::*;

fn lowest(cgroups: &str, files: &[(&str, &str)]) -> Option<u64> {
    let mount = tempfile::tempdir().unwrap();
    for (path, text) in files {
        let path = mount.path().join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, format!("{text}\n")).unwrap();
    }
    of_cgroups(cgroups, mount.path())
}

#[test]
fn the_lowest_ancestor_limits_a_v2_cgroup() {
    let files = [
        ("a/memory.max", "500"),
        ("a/b/memory.max", "max"),
        ("a/b/c/memory.max", "700"),
    ];
    assert_eq!(lowest("0::/a/b/c\n", &files), Some(500));
    assert_eq!(lowest("0::/other\n", &files), None);
    assert_eq!(lowest("0::/\n", &[("memory.max", "300")]), Some(300));
}

#[test]
fn a_v1_limit_is_found_on_the_host_and_in_a_container() {
    let cgroups = "5:cpu,cpuacct:/\n4:memory:/docker/1\n0::/\n";
    for file in [
        "memory/docker/1/memory.limit_in_bytes",
        "memory/memory.limit_in_bytes",
    ] {
        assert_eq!(lowest(cgroups, &[(file, "400")]), Some(400));
    }
}

#[test]
fn this_process_is_within_its_limit() {
    assert!((1..limit()).contains(&used()));
}
