//! Tests of allowed mount points and of masked paths. The rejected mounts and their messages match runc 1.1.5.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, symlink};

use proto::cri::*;
use serde_json::json;

use crate::node::{Node, secured, strings};
use crate::rootfs::{bind, custom, node_with};

/// A container with masks like a kubelet's.
fn masked(script: &str, mounts: Vec<Mount>) -> ContainerConfig {
    let context = LinuxContainerSecurityContext {
        masked_paths: strings(&["/proc/version", "/sys/firmware"]),
        readonly_paths: strings(&["/proc/sys"]),
        ..LinuxContainerSecurityContext::default()
    };
    let mut config = secured(script, context);
    config.mounts = mounts;
    config
}

#[tokio::test]
async fn proc_and_sys_must_be_plain_directories() {
    for name in ["proc", "sys"] {
        let mut node = node_with(json!({}), |files| {
            symlink("volume/kernel", files.join(name)).unwrap();
        })
        .await;
        let pod = node.pod(node.pod_config("links")).await;
        let config = custom(masked("true", vec![bind(&node, "volume", "/volume")]));
        let error = node.start_error(&pod, config).await;
        assert!(error.contains("on ordinary directory"), "{error}");
        node.end().await;
    }
}

#[tokio::test]
async fn a_mount_covers_neither_the_root_nor_proc() {
    let mut node = node_with(json!({}), |files| {
        symlink("/proc/sys", files.join("into-proc")).unwrap();
        symlink("..", files.join("var/up")).unwrap();
        fs::create_dir(files.join("devices")).unwrap();
        symlink("devices", files.join("dev")).unwrap();
    })
    .await;
    fs::write(node.path("file"), "emulated\n").unwrap();
    let pod = node.pod(node.pod_config("proc")).await;
    for (source, target, expected) in [
        ("volume", "/proc", "it is not of type proc"),
        ("volume", "/var/up/proc", "it is not of type proc"),
        ("volume", "/proc/sys", "it is inside /proc"),
        ("volume", "/proc/missing", "it is inside /proc"),
        ("volume", "/into-proc/kernel", "it is inside /proc"),
        ("file", "/proc/self/attr/exec", "it is inside /proc"),
        ("volume", "/", "cover the container's root"),
        ("volume", "/var/up", "cover the container's root"),
    ] {
        let config = custom(masked("true", vec![bind(&node, source, target)]));
        let error = node.start_error(&pod, config).await;
        assert!(error.contains(expected), "{target}: {error}");
    }
    for (source, target, script, expected) in [
        ("file", "/proc/meminfo", "cat /proc/meminfo", "emulated\n"),
        ("/proc", "/proc", "wc -c </proc/version", "0\n"),
        ("volume", "/sys", "ls /sys", ""),
        ("volume", "/proc/../process", "ls /process", ""),
        ("file", "/dev/stdout", "cat /dev/stdout", "emulated\n"),
    ] {
        let config = custom(masked(script, vec![bind(&node, source, target)]));
        assert_eq!(node.output(&pod, config).await, (0, expected.to_owned()));
    }
    node.end().await;
}

#[tokio::test]
async fn a_mask_that_cannot_be_applied_fails_the_container() {
    let mut node = Node::start().await;
    let pod = node.pod(node.pod_config("masks")).await;
    node.on_host(
        "mkdir empty linked looped && touch file && ln -s /proc/cpuinfo linked/null && ln -s firmware looped/firmware",
    );
    for (source, target, expected) in [
        ("empty", "/dev", "not the null device"),
        ("linked", "/dev", "not the null device"),
        ("file", "/dev/null", "not the null device"),
        ("/dev/zero", "/dev/null", "not the null device"),
        ("looped", "/sys", "failed to mask /sys/firmware"),
    ] {
        let config = masked("true", vec![bind(&node, source, target)]);
        let error = node.start_error(&pod, config).await;
        assert!(error.contains(expected), "{source} at {target}: {error}");
    }
    node.end().await;
}

#[tokio::test]
async fn read_only_mounts_keep_their_flags_and_submounts() {
    let mut node = Node::start().await;
    let pod = node.pod(node.pod_config("flags")).await;
    node.on_host(
        "for d in volume volume/sub; do mkdir $d && mount -t tmpfs -o nosuid,nodev,noexec,noatime x $d; done
        echo below >volume/sub/f",
    );
    let recursive = Mount {
        readonly: true,
        recursive_read_only: true,
        ..bind(&node, "volume", "/a")
    };
    let context = LinuxContainerSecurityContext {
        readonly_paths: strings(&["/b"]),
        ..LinuxContainerSecurityContext::default()
    };
    let script = "for d in /a /a/sub /b; do grep \" $d \" /proc/self/mountinfo | tail -n 1 | cut -d' ' -f6; done
        cat /b/sub/f";
    let mut config = secured(script, context);
    config.mounts = vec![recursive, bind(&node, "volume", "/b")];
    let expected = "ro,nosuid,nodev,noexec,noatime\n".repeat(3) + "below\n";
    assert_eq!(node.output(&pod, config).await.1, expected);
    node.end().await;
}

#[tokio::test]
async fn nothing_is_created_on_the_host_through_a_link() {
    let outside = tempfile::tempdir().unwrap();
    let path = outside.path().display().to_string();
    let magic = format!("/proc/{}/root{path}", std::process::id());
    let mut node = node_with(json!({"Volumes": {"/plain/volume": {}}}), |files| {
        symlink(&path, files.join("plain")).unwrap();
        symlink(&magic, files.join("magic")).unwrap();
    })
    .await;
    let pod = node.pod(node.pod_config("outside")).await;
    for (link, starts) in [("/plain", true), ("/magic", false)] {
        for is_device in [false, true] {
            let context = LinuxContainerSecurityContext {
                namespace_options: Some(NamespaceOption {
                    pid: NamespaceMode::Node.into(),
                    ..NamespaceOption::default()
                }),
                ..LinuxContainerSecurityContext::default()
            };
            let mut config = custom(secured("true", context));
            let target = format!("{link}/new");
            match is_device {
                false => config.mounts.push(bind(&node, "volume", &target)),
                true => config.devices.push(Device {
                    container_path: target,
                    host_path: "/dev/zero".to_owned(),
                    permissions: "r".to_owned(),
                }),
            }
            let id = node.create(&pod, config).await;
            assert_eq!(node.start_container(&id).await.is_ok(), starts, "{link}");
        }
    }
    assert_eq!(fs::read_dir(outside.path()).unwrap().count(), 0);
    node.end().await;
}

#[tokio::test]
async fn the_console_is_the_terminal_and_follows_no_link() {
    let mut node = Node::start().await;
    let pod = node.pod(node.pod_config("console")).await;
    node.on_host(
        "mkdir console ptmx && ln -s /created console/console && ln -s /pts/ptmx console/ptmx && ln -s /etc/group ptmx/ptmx",
    );
    let with_terminal = |script: &str, mounts| ContainerConfig {
        tty: true,
        mounts,
        ..crate::node::shell(script)
    };
    let config = with_terminal("[ /dev/console -ef /dev/pts/0 ]", Vec::new());
    assert_eq!(node.output(&pod, config).await.0, 0);
    node.on_host("mkdir pts && mount -t devpts -o newinstance devpts pts");
    let mounts = vec![bind(&node, "console", "/dev"), bind(&node, "pts", "/pts")];
    let config = with_terminal("[ -t 0 ] && [ ! -e /created ]", mounts);
    assert_eq!(node.output(&pod, config).await.0, 0);
    let config = with_terminal("true", vec![bind(&node, "ptmx", "/dev")]);
    let error = node.start_error(&pod, config).await;
    assert!(error.contains("not the terminal multiplexer"), "{error}");
    node.end().await;
}

#[tokio::test]
async fn other_users_of_the_host_cannot_reach_a_containers_files() {
    let node = Node::start().await;
    for name in ["root/containers", "root/pods", "root/images"] {
        let mode = fs::metadata(node.path(name)).unwrap().mode();
        assert_eq!(mode & 0o777, 0o700, "{name}");
    }
    node.end().await;
}

/// Runs the server as root of a user namespace that has no cgroups, as `pintle rootless up` may.
const IN_USER_NAMESPACE: &str = r#"
    mount -t tmpfs none /sys/fs/cgroup
    (until [ "$(readlink /proc/$$/ns/user)" != "$(readlink /proc/self/ns/user)" ]; do sleep 0.05; done
        for map in uid_map gid_map; do echo '0 0 65536' >/proc/$$/$map; done) &
    set -- unshare --user sh -c 'until grep -q . /proc/self/gid_map; do sleep 0.05; done; exec "$@"' sh \
        unshare --mount --net --ipc --uts --cgroup --pid --fork --kill-child --mount-proc "$@""#;

#[tokio::test]
async fn the_same_holds_for_a_runtime_in_a_user_namespace() {
    let mut node = Node::start_with(IN_USER_NAMESPACE, |_| {}).await;
    let pod = node.pod(node.pod_config("rootless")).await;
    let mut config = masked("exec sleep 1000", Vec::new());
    config.tty = true;
    let id = node.run(&pod, config).await;
    let script = "wc -c </proc/version; ls /sys/firmware; ls -d /proc/node 2>/dev/null; grep -c ' proc ' /proc/mounts
        [ /dev/console -ef /dev/pts/0 ] && echo console; xargs </proc/self/uid_map";
    assert_eq!(node.exec(&id, script).await.1, "0\n2\nconsole\n0 0 65536\n");
    let config = masked("true", vec![bind(&node, "volume", "/proc/sys")]);
    let error = node.start_error(&pod, config).await;
    assert!(error.contains("it is inside /proc"), "{error}");
    node.end().await;
}
