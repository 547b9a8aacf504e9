//! Containers have their own device nodes and cannot open other devices, on both cgroup versions.

use std::os::unix::fs::MetadataExt as _;

use proto::cri::*;

use crate::node::{Node, secured};

/// Leaves the server nothing but a subtree of the v2 hierarchy.
const CGROUP_V2: &str = r#"
    v2=$(findmnt -n -t cgroup2 -o TARGET | head -n 1); mkdir "$v2/$GROUP" "$DIR/cgroup"
    mount --bind "$v2/$GROUP" "$DIR/cgroup"; umount -R /sys/fs/cgroup"#;

/// Creates a node for `/dev/kmsg`, which stands for any device of the host and is harmless to open.
const PROBE: &str =
    "try() { mknod $1 c 1 11 2>/dev/null; (: >$1) 2>&1 | grep -o 'not permitted' || echo open; }";

fn bind(host: &std::path::Path, container: &str) -> Mount {
    Mount {
        host_path: host.display().to_string(),
        container_path: container.to_owned(),
        ..Mount::default()
    }
}

async fn devices_are_confined(mut node: Node, config: PodSandboxConfig) {
    let pod = node.pod(config).await;
    for readonly_rootfs in [false, true] {
        let context = LinuxContainerSecurityContext {
            readonly_rootfs,
            ..LinuxContainerSecurityContext::default()
        };
        let script =
            format!("{PROBE}; try /dev/other; try /volume/other; head -c 3 /masked | wc -c");
        let mut config = secured(&script, context);
        config.mounts = vec![
            bind(&node.path("volume"), "/volume"),
            bind("/dev/zero".as_ref(), "/masked"),
        ];
        let (_, text) = node.output(&pod, config).await;
        assert_eq!(text, "not permitted\nnot permitted\n3\n");
    }
    let mut granted = secured(&format!("{PROBE}; try /dev/granted"), Default::default());
    granted.devices = vec![Device {
        container_path: "/dev/granted".to_owned(),
        host_path: "/dev/kmsg".to_owned(),
        permissions: "w".to_owned(),
    }];
    assert_eq!(node.output(&pod, granted).await.1, "open\n");

    // Compares file systems instead of changing a node, which could damage the host.
    let host = std::fs::metadata("/dev/null").unwrap().dev().to_string();
    let script = "stat -L -c %d /dev/null /dev/full /dev/tty /proc/self/fd/0 /proc/1/fd/0";
    for privileged in [false, true] {
        let context = LinuxContainerSecurityContext {
            privileged,
            ..LinuxContainerSecurityContext::default()
        };
        let id = node.run(&pod, secured("exec sleep 1000", context)).await;
        let (code, text) = node.exec(&id, script).await;
        assert_eq!((code, text.lines().count()), (0, 5), "{text}");
        assert!(text.lines().all(|device| device != host), "{text}");
        assert_eq!(node.exec(&id, "rm /dev/null").await.0, 0);
        let (code, text) = node.exec(&id, "cat; stat -L -c %d /proc/self/fd/0").await;
        assert!(code == 0 && text.trim() != host, "{text}");
    }
    node.end().await;
}

#[tokio::test]
async fn devices_are_confined_with_the_cgroups_of_the_host() {
    let node = Node::start().await;
    let config = node.pod_config("devices");
    devices_are_confined(node, config).await;
}

#[tokio::test]
async fn devices_are_confined_on_cgroup_v2() {
    let node = Node::start_with(CGROUP_V2, |_| {}).await;
    let mut config = node.pod_config("devices");
    config.linux.as_mut().unwrap().cgroup_parent = "/pod".to_owned();
    devices_are_confined(node, config).await;
}

#[tokio::test]
async fn without_a_device_controller_only_the_nodes_in_dev_work() {
    // On a host with only cgroup v2 the controller cannot be taken away, and the filter applies.
    let script = "[ ! -e /sys/fs/cgroup/devices ] || umount /sys/fs/cgroup/devices";
    let has_v1 = std::path::Path::new("/sys/fs/cgroup/devices").exists();
    if !has_v1 {
        harness::skipped("no cgroup v1 device controller to take away");
    }
    let mut node = Node::start_with(script, |_| {}).await;
    let config = node.pod_config("fallback");
    let pod = node.pod(config).await;
    let context = LinuxContainerSecurityContext {
        readonly_rootfs: true,
        ..LinuxContainerSecurityContext::default()
    };
    let script = "mknod /dev/other c 1 11 2>/dev/null; echo $?; grep ' / ' /proc/mounts | grep -c 'ro,nodev'; \
                  head -c 3 /dev/zero | wc -c";
    let (_, text) = node.output(&pod, secured(script, context)).await;
    assert_eq!(text, if has_v1 { "1\n1\n3\n" } else { "0\n0\n3\n" });
    node.end().await;
}
