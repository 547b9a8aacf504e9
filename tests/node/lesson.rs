//! The steps of a Kubernetes tutorial, from the first pod to the teardown.

use std::fs;

use harness::netns;

use crate::up::Up;

/// Tears down the cluster and checks for leftovers. The script `others` removes what Pintle does not own.
fn end(up: &Up, others: &str) {
    let (data, groups) = (up.data_dir(), up.groups());
    assert!(!groups.is_empty());
    up.down().unwrap();
    netns::script(others).unwrap();
    // The first snapshot is taken after two minutes.
    for entry in fs::read_dir(&data).into_iter().flatten() {
        let name = entry.unwrap().file_name();
        assert!(name == "snapshots" || name == ".gitignore", "{name:?}");
    }
    for group in groups {
        assert!(!group.exists(), "{} is left", group.display());
    }
    let mounts = fs::read_to_string("/proc/self/mounts").unwrap();
    assert!(!mounts.contains(data.to_str().unwrap()), "{mounts}");
    let links = netns::script("ip -o link | cut -d: -f2; ip route").unwrap();
    let links: Vec<&str> = links.lines().map(str::trim).collect();
    let left = [
        "lo",
        "uplink",
        "default via 10.99.0.254 dev uplink",
        "10.99.0.0/24 dev uplink proto kernel scope link src 10.99.0.1",
    ];
    assert_eq!(links, left);
    assert_eq!(netns::script("nft list ruleset").unwrap(), "");
    let processes = netns::script("ps -e -o args").unwrap();
    assert!(!processes.contains("shim"), "{processes}");
}

mod long {
    use super::*;

    #[test]
    fn pods_run_are_reached_by_name_and_leave_nothing() {
        if !netns::isolate().unwrap() {
            return;
        }
        let up = Up::start(&[]);
        up.run(include_str!("lesson.txt"));
        end(&up, "");
    }

    #[test]
    fn pods_run_on_containerd_and_survive_its_restart() {
        if !netns::isolate().unwrap() {
            return;
        }
        let mut up = Up::start_on_containerd();
        up.run(include_str!("lesson.txt"));
        up.run(include_str!("steady.txt"));
        up.containerd().kill();
        up.run(include_str!("alone.txt"));
        up.containerd().launch().unwrap();
        up.run(include_str!("resumed.txt"));
        // The bridge and the rules belong to the CNI plugins, which keep them for the next pod.
        end(&up, "ip link delete cni0; nft delete table ip nat");
        let left = up.containerd().ctr(&["containers", "list", "--quiet"]);
        assert_eq!(left.unwrap(), "");
    }
}
