use super::*;

fn usage_of(files: &[(&str, &str)]) -> Option<Usage> {
    let mount = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let path = mount.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    Usage::read(mount.path())
}

#[test]
fn both_cgroup_versions_give_the_usage_of_the_whole_tree() {
    let expected = Some(Usage {
        cpu: 7000,
        memory: 900,
        working_set: 600,
        anonymous: 500,
    });
    let stat = "rss 1\ninactive_file 2\ntotal_rss 500\ntotal_inactive_file 300\n";
    let version_1 = usage_of(&[
        ("cpuacct/cpuacct.usage", "7000\n"),
        ("memory/memory.usage_in_bytes", "900\n"),
        ("memory/memory.stat", stat),
    ]);
    assert_eq!(version_1, expected);
    let version_2 = usage_of(&[
        ("cpu.stat", "usage_usec 7\nuser_usec 4\n"),
        ("memory.current", "900\n"),
        ("memory.stat", "anon_thp 1\nanon 500\ninactive_file 300\n"),
    ]);
    assert_eq!(version_2, expected);
}

#[test]
fn a_capacity_has_positive_amounts_of_known_resources() {
    let capacity: Capacity = "cpu=1.5,memory=1Ki".parse().unwrap();
    assert_eq!(capacity.millicores, Some(1500));
    assert_eq!(capacity.memory, Some(1024));
    for text in ["", "cpu", "cpu=0", "memory=-1", "memory=much", "pods=3"] {
        assert!(text.parse::<Capacity>().is_err(), "{text}");
    }
}
