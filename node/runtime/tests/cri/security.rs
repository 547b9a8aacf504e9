//! Tests of users, capabilities, seccomp and masked paths.

use std::os::unix::fs::MetadataExt as _;
use std::time::Duration;

use proto::cri::security_profile::ProfileType;
use proto::cri::*;

use crate::node::{Node, secured, strings};

fn id(value: i64) -> Option<Int64Value> {
    Some(Int64Value { value })
}

fn filtered() -> Option<SecurityProfile> {
    Some(SecurityProfile {
        profile_type: ProfileType::RuntimeDefault.into(),
        localhost_ref: String::new(),
    })
}

#[tokio::test]
async fn users_are_those_of_the_image() {
    let mut node = Node::start().await;
    let config = node.pod_config("users");
    let pod = node.pod(config).await;
    let context = LinuxContainerSecurityContext {
        run_as_username: "web".to_owned(),
        supplemental_groups: vec![1234],
        ..LinuxContainerSecurityContext::default()
    };
    let config = secured("id; echo $HOME; echo x > /dev/stdout", context);
    let (_, text) = node.output(&pod, config).await;
    assert_eq!(
        text,
        "uid=101(web) gid=102(web) groups=7(logs),102(web),1234\n/srv\nx\n"
    );
    let context = LinuxContainerSecurityContext {
        run_as_user: id(4000),
        run_as_group: id(4001),
        ..LinuxContainerSecurityContext::default()
    };
    let (_, text) = node.output(&pod, secured("id", context)).await;
    assert_eq!(text, "uid=4000 gid=4001 groups=4001\n");
    node.end().await;
}

#[tokio::test]
async fn the_default_seccomp_profile_applies_to_every_user() {
    let mut node = Node::start().await;
    let config = node.pod_config("filter");
    let pod = node.pod(config).await;
    for user in [0, 101] {
        for no_new_privs in [false, true] {
            let context = LinuxContainerSecurityContext {
                run_as_user: id(user),
                seccomp: filtered(),
                no_new_privs,
                ..LinuxContainerSecurityContext::default()
            };
            let script = "grep Seccomp: /proc/self/status; unshare -U true 2>/dev/null; echo $?";
            let (_, text) = node.output(&pod, secured(script, context)).await;
            assert_eq!(text, "Seccomp:\t2\n1\n", "user {user}, {no_new_privs}");
        }
    }
    let context = LinuxContainerSecurityContext::default();
    let config = secured("grep Seccomp: /proc/self/status", context);
    assert_eq!(node.output(&pod, config).await.1, "Seccomp:\t0\n");
    node.end().await;
}

#[tokio::test]
async fn a_container_has_only_the_granted_capabilities() {
    let mut node = Node::start().await;
    let config = node.pod_config("caps");
    let pod = node.pod(config).await;
    let script = "grep -E 'Cap(Eff|Bnd|Amb)' /proc/self/status | cut -f2 | tr '\\n' ' '";
    let user = |user: i64, add: &[&str], ambient: &[&str]| LinuxContainerSecurityContext {
        run_as_user: id(user),
        capabilities: Some(Capability {
            add_capabilities: strings(add),
            drop_capabilities: strings(&["ALL"]),
            add_ambient_capabilities: strings(ambient),
        }),
        ..LinuxContainerSecurityContext::default()
    };
    for (context, wanted) in [
        (
            LinuxContainerSecurityContext::default(),
            "00000000a80425fb 00000000a80425fb 0000000000000000 ",
        ),
        (
            user(0, &["NET_BIND_SERVICE"], &[]),
            "0000000000000400 0000000000000400 0000000000000000 ",
        ),
        (
            user(101, &["KILL"], &[]),
            "0000000000000000 0000000000000020 0000000000000000 ",
        ),
        (
            user(101, &[], &["KILL"]),
            "0000000000000020 0000000000000020 0000000000000020 ",
        ),
    ] {
        let (_, text) = node.output(&pod, secured(script, context)).await;
        assert_eq!(text.trim_end(), wanted.trim_end());
    }
    node.end().await;
}

#[tokio::test]
async fn paths_are_masked_and_protected() {
    let mut node = Node::start().await;
    let config = node.pod_config("paths");
    let pod = node.pod(config).await;
    let context = LinuxContainerSecurityContext {
        masked_paths: strings(&["/proc/version", "/sys/firmware", "/proc/not/there"]),
        readonly_paths: strings(&["/proc/sys"]),
        readonly_rootfs: true,
        ..LinuxContainerSecurityContext::default()
    };
    let script = "wc -c < /proc/version; ls /sys/firmware | wc -l; \
                  echo 1 > /proc/sys/kernel/msgmax || echo protected; touch /x || echo read-only; \
                  mknod /dev/disk b 254 0 && cat /dev/disk || echo no disk";
    let (_, text) = node.output(&pod, secured(script, context)).await;
    for part in ["0\n0\n", "protected\n", "read-only\n", "no disk\n"] {
        assert!(text.contains(part), "{part}: {text}");
    }
    node.end().await;
}

#[tokio::test]
async fn privileged_containers_may_do_everything() {
    let mut node = Node::start().await;
    let config = node.pod_config("mighty");
    let pod = node.pod(config).await;
    let context = LinuxContainerSecurityContext {
        privileged: true,
        seccomp: filtered(),
        ..LinuxContainerSecurityContext::default()
    };
    let script = "mkdir /m && mount -t tmpfs x /m && echo mounted; grep Seccomp: /proc/self/status";
    let (_, text) = node.output(&pod, secured(script, context)).await;
    assert_eq!(text, "mounted\nSeccomp:\t0\n");
    node.end().await;
}

/// The kernel crashes if two starts create the AppArmor namespace at once, so this holds the lock as another node would.
async fn assert_a_start_takes_the_namespace_lock() {
    // As in a container, the node has no list of profiles, and so no default one.
    let mut node = Node::start_with("mount -t tmpfs none /sys/kernel/security", |_| {}).await;
    let pod = node.pod(node.pod_config("namespace")).await;
    let config = secured("exec sleep 1000", LinuxContainerSecurityContext::default());
    let id = node.create(&pod, config).await;
    let lock = std::fs::File::open("/sys/kernel/security/apparmor/policy/.load").unwrap();
    lock.lock().unwrap();
    let inode = format!(":{} ", lock.metadata().unwrap().ino());
    let has_waiter = || {
        let locks = std::fs::read_to_string("/proc/locks").unwrap();
        let mut lines = locks.lines();
        lines.any(|line| line.contains("-> FLOCK") && line.contains(&inode))
    };
    let mut start = Box::pin(node.start_container(&id));
    while !has_waiter() {
        let started = tokio::time::timeout(Duration::from_millis(20), &mut start).await;
        assert!(started.is_err(), "the start did not wait: {started:?}");
    }
    drop(lock);
    start.await.unwrap();
    node.end().await;
}

#[tokio::test]
async fn an_apparmor_profile_is_enforced_or_refused() {
    let mut node = Node::start().await;
    let pod = node.pod(node.pod_config("apparmor")).await;
    let confined = |kind: ProfileType, name: &str| {
        let context = LinuxContainerSecurityContext {
            apparmor: Some(SecurityProfile {
                profile_type: kind.into(),
                localhost_ref: name.to_owned(),
            }),
            capabilities: Some(Capability {
                add_capabilities: strings(&["SYS_ADMIN"]),
                ..Capability::default()
            }),
            ..LinuxContainerSecurityContext::default()
        };
        secured("exec sleep 1000", context)
    };
    let mut refused = vec![confined(ProfileType::Localhost, "pintle-test-missing")];
    let default = confined(ProfileType::RuntimeDefault, "");
    let enabled = std::fs::read_to_string("/sys/module/apparmor/parameters/enabled");
    if enabled.is_ok_and(|enabled| enabled == "Y\n") {
        let script = "exec 2>&1; cat /proc/1/attr/current /proc/self/attr/current
            mount -t tmpfs x /tmp 2>/dev/null || echo denied
            echo 1 >/proc/sys/kernel/shm_rmid_forced && echo x >/f && ping -c1 127.0.0.1 >/dev/null
            sleep 1000 & kill $! && echo allowed";
        let expected = "pintle-default-1 (enforce)\n".repeat(2) + "denied\nallowed\n";
        // The first container loads the profile that the last one names.
        let mut unnamed = default.clone();
        let linux = unnamed.linux.as_mut().unwrap();
        linux.security_context.as_mut().unwrap().apparmor = None;
        for config in [
            unnamed,
            default,
            confined(ProfileType::Localhost, "pintle-default-1"),
        ] {
            let id = node.run(&pod, config).await;
            assert_eq!(node.exec(&id, script).await.1, expected);
        }
        assert_a_start_takes_the_namespace_lock().await;
    } else {
        refused.push(default);
    }
    for config in refused {
        let request = CreateContainerRequest {
            pod_sandbox_id: pod.clone(),
            config: Some(config),
            sandbox_config: None,
        };
        let error = node.cri.create_container(request).await.unwrap_err();
        assert!(error.message().contains("apparmor"), "{error}");
    }
    node.end().await;
}
