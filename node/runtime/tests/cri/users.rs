//! Pods in a user namespace, and what every pod's network namespace allows users other than root.

use std::os::unix::fs::MetadataExt as _;

use proto::cri::*;
use serde_json::json;

use crate::node::{Node, secured, shell};
use crate::rootfs::{custom, node_with};

fn mapping(container_id: u32) -> IdMapping {
    IdMapping {
        host_id: 0x3000_0000,
        container_id,
        length: 65_536,
    }
}

fn with_mappings(node: &Node, mode: NamespaceMode, ids: Vec<IdMapping>) -> PodSandboxConfig {
    let mut config = node.pod_config("users");
    let linux = config.linux.get_or_insert_default();
    linux.sysctls = [("kernel.shm_rmid_forced".to_owned(), "1".to_owned())].into();
    let context = linux.security_context.get_or_insert_default();
    context
        .namespace_options
        .get_or_insert_default()
        .userns_options = Some(UserNamespace {
        mode: mode.into(),
        uids: ids.clone(),
        gids: ids,
    });
    config
}

fn as_user(script: &str, value: i64) -> ContainerConfig {
    let context = LinuxContainerSecurityContext {
        run_as_user: Some(Int64Value { value }),
        seccomp: Some(SecurityProfile::default()),
        ..LinuxContainerSecurityContext::default()
    };
    secured(script, context)
}

#[tokio::test]
async fn root_in_a_user_namespace_owns_its_files_and_nothing_of_the_host() {
    let mut node = node_with(json!({"Volumes": {"/srv": {}}}), |_| {}).await;
    let config = with_mappings(&node, NamespaceMode::Pod, vec![mapping(0)]);
    let pod = node.pod(config).await;
    let bind = |name: &str, ids: Vec<IdMapping>| Mount {
        host_path: node.path(name).display().to_string(),
        container_path: format!("/mnt/{name}"),
        uid_mappings: ids.clone(),
        gid_mappings: ids,
        ..Mount::default()
    };
    let image = Mount {
        container_path: "/mnt/image".to_owned(),
        readonly: true,
        image: shell("").image,
        ..Mount::default()
    };
    let mut config = custom(as_user("exec sleep 1000", 0));
    config.mounts = vec![
        bind("mapped", vec![mapping(0)]),
        bind("plain", Vec::new()),
        image,
    ];
    let id = node.run(&pod, config).await;
    let mounted = node.status(&id).await.mounts.remove(2).image.unwrap();
    assert!(mounted.image_ref.starts_with("sha256:"), "{mounted:?}");
    for (script, expected) in [
        (
            "xargs </proc/1/uid_map; xargs </proc/self/gid_map",
            "0 805306368 65536\n0 805306368 65536\n",
        ),
        (
            "stat -c %u:%g / /bin/busybox /dev /dev/shm /etc/hosts /mnt /mnt/mapped /mnt/image/bin /srv | uniq",
            "0:0\n",
        ),
        (
            "echo >>/etc/passwd && touch /srv/f /mnt/mapped/f && chown 7 /mnt/mapped/f; echo $? >/dev/stdout",
            "0\n",
        ),
        ("touch /mnt/plain/f 2>/dev/null || echo denied", "denied\n"),
        (
            "hostname; cat /proc/sys/kernel/shm_rmid_forced",
            "users\n1\n",
        ),
        ("ping -c1 127.0.0.1 >/dev/null; echo $?", "0\n"),
    ] {
        assert_eq!(node.exec(&id, script).await.1, expected, "{script}");
    }
    assert_eq!(node.path("mapped/f").metadata().unwrap().uid(), 7);

    // Privileges end at the namespace: the container can mount, but not undo the runtime's mounts.
    let context = LinuxContainerSecurityContext {
        privileged: true,
        readonly_rootfs: true,
        ..LinuxContainerSecurityContext::default()
    };
    let script = "exec 2>&-; mount -t tmpfs x /tmp && echo mounted
        mount -o remount,bind,rw / || echo locked; mknod /tmp/null c 1 3 || echo denied";
    let mut config = secured(script, context);
    config.tty = true;
    let (_, text) = node.output(&pod, config).await;
    assert_eq!(text.replace('\r', ""), "mounted\nlocked\ndenied\n");

    let id = node.create(&pod, as_user("true", 65_536)).await;
    let error = node.start_container(&id).await.unwrap_err();
    assert!(error.message().contains("user 65536 is outside"), "{error}");

    for (mode, ids) in [
        (NamespaceMode::Pod, vec![]),
        (NamespaceMode::Pod, vec![mapping(1)]),
        (NamespaceMode::Pod, vec![mapping(0), mapping(0)]),
        (NamespaceMode::Node, vec![mapping(0)]),
        (NamespaceMode::Container, vec![]),
    ] {
        let request = RunPodSandboxRequest {
            config: Some(with_mappings(&node, mode, ids)),
            runtime_handler: String::new(),
        };
        let error = node.cri.run_pod_sandbox(request).await.unwrap_err();
        assert_eq!(error.code(), tonic::Code::InvalidArgument, "{error}");
    }
    node.end().await;
}

#[tokio::test]
async fn every_user_may_ping_and_listen_on_low_ports_unless_the_pod_says_otherwise() {
    let mut node = Node::start().await;
    let mut strict = node.pod_config("strict");
    let sysctl = (
        "net.ipv4.ip_unprivileged_port_start".to_owned(),
        "1024".to_owned(),
    );
    strict.linux.get_or_insert_default().sysctls = [sysctl].into();
    let mapped = with_mappings(&node, NamespaceMode::Pod, vec![mapping(0)]);
    let script = "xargs </proc/sys/net/ipv4/ping_group_range; httpd -p 80 2>/dev/null; echo $?";
    for (config, expected) in [
        (node.pod_config("default"), "0 2147483647\n0\n"),
        (strict, "0 2147483647\n1\n"),
        (mapped, "0 65535\n0\n"),
    ] {
        let pod = node.pod(config).await;
        assert_eq!(node.output(&pod, as_user(script, 101)).await.1, expected);
    }
    node.end().await;
}
