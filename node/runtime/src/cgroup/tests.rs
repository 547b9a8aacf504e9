use std::path::PathBuf;

use super::Tree;

const HYBRID: &str = "\
30 29 0:26 / /sys/fs/cgroup ro,nosuid - tmpfs cgroup ro
31 30 0:27 / /sys/fs/cgroup/cpu,cpuacct rw - cgroup cgroup rw,cpu,cpuacct
32 30 0:28 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory
33 30 0:29 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw
";

fn read(mountinfo: &str) -> Tree {
    Tree::read(sys::mount::parse(mountinfo.as_bytes())).unwrap()
}

#[test]
fn controllers_of_version_1_win() {
    let tree = read(HYBRID);
    let groups = tree.group("/kubepods/pod1/a");
    let found: Vec<_> = groups
        .iter()
        .map(|group| (group.hierarchy.clone().unwrap(), group.directory.clone()))
        .collect();
    let of = |name: &str| {
        let path = format!("/sys/fs/cgroup/{name}/kubepods/pod1/a");
        (name.to_owned(), PathBuf::from(path))
    };
    assert_eq!(found, [of("cpu,cpuacct"), of("memory")]);
}

#[test]
fn version_2_at_the_top_wins_over_other_hierarchies() {
    let unified = "34 29 0:29 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n";
    let elsewhere = "35 1 0:30 / /opt/vpn/net_cls rw - cgroup none rw,net_cls\n";
    for table in [
        format!("{HYBRID}{unified}"),
        format!("{unified}{elsewhere}"),
    ] {
        assert_eq!(read(&table), Tree::V2("/sys/fs/cgroup".into()));
    }
}

#[test]
fn a_unified_hierarchy_is_version_2() {
    let tree = read("33 30 0:29 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n");
    assert_eq!(tree, Tree::V2("/sys/fs/cgroup".into()));
    assert_eq!(
        tree.group("/a")[0].directory,
        PathBuf::from("/sys/fs/cgroup/a")
    );
}
