//! Tests of a container process's initial state, and of its isolation from the runtime.

use std::fs;
use std::os::fd::OwnedFd;
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt as _;
use std::path::Path;

use harness::DEADLINE;
use proto::cri::*;

use crate::node::{Node, secured, shell, strings};
use crate::rootfs::bind;

fn variable(key: &str, value: &str) -> KeyValue {
    KeyValue {
        key: key.to_owned(),
        value: value.to_owned().into(),
    }
}

/// Starts a container whose program is the runtime's binary, and has it change that file's mode.
async fn chmod_own_binary(node: &mut Node, name: &str) {
    let pod = node.pod(node.pod_config(name)).await;
    let mut config = shell("");
    config.command = strings(&["/proc/self/exe"]);
    // The dynamic loader waits for this file, which keeps the process running.
    config.envs = vec![variable("LD_PRELOAD", "/fifo")];
    node.on_host("[ -e fifo ] || mkfifo fifo");
    let libraries = ["/lib", "/lib64", "/usr/lib"].into_iter();
    let libraries = libraries.filter(|path| Path::new(path).exists());
    let read_only = |path| Mount {
        readonly: true,
        ..bind(node, path, path)
    };
    config.mounts = libraries.map(read_only).collect();
    config.mounts.push(bind(node, "fifo", "/fifo"));
    let id = node.run(&pod, config).await;
    let script = "chmod 700 /proc/1/exe 2>/dev/null; stat -L -c %s /proc/1/exe";
    let binary = fs::metadata(node.path("original")).unwrap();
    assert_eq!(
        node.exec(&id, script).await.1,
        format!("{}\n", binary.len())
    );
    // A copy costs memory and time, so it is the last resort.
    let (_, link) = node.exec(&id, "readlink /proc/1/exe").await;
    assert_eq!(link.contains("memfd:"), name == "removed", "{link}");
    let mode = fs::metadata(node.path("original")).unwrap().mode();
    assert_eq!(mode & 0o777, 0o755, "{name}");
}

#[tokio::test]
async fn a_container_cannot_change_the_runtimes_binary() {
    // In the second location, the kernel refuses an overlay of the binary's directory and the pod's.
    for location in ["bin/pintle", "pintle"] {
        let prelude = format!(
            r#"mkdir "$DIR/bin"; install -m 755 "$1" "$DIR/original"; ln "$DIR/original" "$DIR/{location}"
            shift; set -- "$DIR/{location}" "$@""#
        );
        let mut node = Node::start_with(&prelude, |_| {}).await;
        chmod_own_binary(&mut node, "installed").await;
        fs::remove_file(node.path(location)).unwrap();
        chmod_own_binary(&mut node, "removed").await;
        node.end().await;
    }
}

#[test]
fn init_is_not_dumpable() {
    let (socket, theirs) = UnixStream::pair().unwrap();
    let mut init = std::process::Command::new(harness::binary("pintle-runtime").unwrap());
    init.args([runtime::shim::ROLE, "init"]).gid(4242);
    let mut init = init.stdin(OwnedFd::from(theirs)).spawn().unwrap();
    // The files of a process that is not dumpable belong to root.
    let file = format!("/proc/{}/environ", init.id());
    let is_protected = harness::eventually(DEADLINE, || fs::metadata(&file).unwrap().gid() == 0);
    drop(socket);
    assert!(init.wait().unwrap().success() && is_protected);
}

#[tokio::test]
async fn each_process_has_a_new_session_keyring_and_no_inheritable_capabilities() {
    const KEYRING: &str = r#"
        #include <linux/keyctl.h>
        #include <stdio.h>
        #include <sys/syscall.h>
        #include <unistd.h>
        int main(void) {
            long id = syscall(SYS_keyctl, KEYCTL_GET_KEYRING_ID, KEY_SPEC_SESSION_KEYRING, 0);
            return printf("%ld\n", id) < 0 || id < 0;
        }"#;
    let compile =
        |directory: &Path| crate::seccomp::compile(directory, "keyring", KEYRING, &["-xc"]);
    let mut node = Node::start_with("", compile).await;
    let pod = node.pod(node.pod_config("keys")).await;
    let id = node.run(&pod, shell("exec sleep 1000")).await;
    let script = "grep -q 'CapInh:.0000000000000000' /proc/self/status && keyring";
    let reports = [
        node.script(&pod, script).await,
        node.script(&pod, script).await,
        node.exec(&id, script).await,
        node.exec(&id, script).await,
    ];
    assert!(reports.iter().all(|(code, _)| *code == 0), "{reports:?}");
    assert_eq!(std::collections::BTreeSet::from(reports).len(), 4);
    node.end().await;
}

#[tokio::test]
async fn user_files_are_read_only_if_regular_and_small() {
    let mut node = Node::start().await;
    let pod = node.pod(node.pod_config("passwd")).await;
    node.on_host("mkfifo fifo && truncate -s 1T huge");
    fs::write(node.path("latin"), b"rene:x:101:9:Ren\xe9:/:/bin/sh\n").unwrap();
    let with = |node: &Node, source, target| {
        let context = LinuxContainerSecurityContext {
            run_as_user: Some(Int64Value { value: 101 }),
            ..LinuxContainerSecurityContext::default()
        };
        let mut config = secured("grep Groups /proc/self/status | xargs", context);
        config.mounts = vec![bind(node, source, target)];
        config
    };
    for (source, target, groups) in [
        ("fifo", "/etc/passwd", "0"),
        ("/dev/zero", "/etc/group", "102"),
        ("latin", "/etc/passwd", "9"),
    ] {
        let (_, text) = node.output(&pod, with(&node, source, target)).await;
        assert_eq!(text, format!("Groups: {groups}\n"), "{source}");
    }
    for target in ["/etc/passwd", "/etc/group"] {
        let error = node.start_error(&pod, with(&node, "huge", target)).await;
        assert!(error.contains("larger than"), "{error}");
    }
    node.end().await;
}

#[tokio::test]
async fn an_invalid_variable_is_refused_without_showing_its_value() {
    let mut node = Node::start().await;
    let pod = node.pod(node.pod_config("environment")).await;
    for (key, value) in [
        ("A", "secret\0"),
        ("A\0", "secret"),
        ("A=B", "secret"),
        ("", "secret"),
    ] {
        let mut config = shell("true");
        config.envs = vec![variable(key, value)];
        let request = CreateContainerRequest {
            pod_sandbox_id: pod.clone(),
            config: Some(config),
            sandbox_config: None,
        };
        let error = node.cri.create_container(request).await.unwrap_err();
        let text = error.message();
        assert!(text.starts_with("invalid environment variable"), "{text}");
        assert!(!text.contains("secret"), "{text}");
    }
    node.end().await;
}

#[tokio::test]
async fn a_pod_sets_only_the_sysctls_of_its_own_namespaces() {
    // The names that are refused do not exist, or are in the server's own namespaces.
    let prelude = r#"mount -t tmpfs none /proc/sys/fs; mkdir /proc/sys/fs/mqueue; touch /proc/sys/fs/mqueue/msg_max
        set -- unshare --ipc --uts "$@""#;
    let mut node = Node::start_with(prelude, |_| {}).await;
    let with = |node: &Node, name: &str, mode: NamespaceMode| {
        let mut config = node.pod_config("sysctl");
        let linux = config.linux.get_or_insert_default();
        linux.sysctls = [(name.to_owned(), "1".to_owned())].into();
        let context = linux.security_context.get_or_insert_default();
        let options = context.namespace_options.get_or_insert_default();
        (options.network, options.ipc) = (mode.into(), mode.into());
        config
    };
    let (own, host) = (NamespaceMode::Pod, NamespaceMode::Node);
    for (name, mode, expected) in [
        ("kernel.pintle_test", own, "not in a separate kernel"),
        ("kernel.hostname", own, "not in a separate kernel"),
        ("kernel.domainname", host, "not in a separate kernel"),
        ("net.ipv4.ip_default_ttl", host, "host network namespace"),
        ("kernel.shm_rmid_forced", host, "hosts ipc namespace"),
        ("net.//.kernel.hostname", own, "not a valid name"),
        ("net/../kernel/hostname", own, "not a valid name"),
        ("fs.mqueue.msg_max", own, "not on procfs"),
    ] {
        let request = RunPodSandboxRequest {
            config: Some(with(&node, name, mode)),
            runtime_handler: String::new(),
        };
        let error = node.cri.run_pod_sandbox(request).await.unwrap_err();
        assert!(error.message().contains(expected), "{name}: {error}");
    }
    let pod = node.pod(with(&node, "net/ipv4/ip_default_ttl", own)).await;
    let script = "cat /proc/sys/net/ipv4/ip_default_ttl";
    assert_eq!(node.script(&pod, script).await.1, "1\n");
    node.end().await;
}

#[tokio::test]
async fn long_paths_hide_nothing_of_the_writable_layer() {
    let mut node = Node::start().await;
    let pod = node.pod(node.pod_config("usage")).await;
    let id = node.run(&pod, shell("exec sleep 1000")).await;
    // Each round moves the tree one level down, so no command needs a long path.
    let script = "mkdir /d; head -c 4194304 /dev/urandom >/d/f; sync /d/f
        for i in $(seq 20); do mkdir /e; mv /d /e/$(printf %0250d 0); mv /e /d; done";
    assert_eq!(node.exec(&id, script).await, (0, String::new()));
    let request = ContainerStatsRequest { container_id: id };
    let response = node.cri.container_stats(request).await.unwrap();
    let layer = response.into_inner().stats.unwrap().writable_layer.unwrap();
    assert!(layer.used_bytes.unwrap().value >= 4 << 20, "{layer:?}");
    node.end().await;
}

#[tokio::test]
async fn a_variable_that_is_not_utf_8_reaches_the_program_and_its_execs() {
    let mut node = Node::start().await;
    let pod = node.pod(node.pod_config("bytes")).await;
    let mut config = shell("exec sleep 1000");
    config.envs = vec![KeyValue {
        key: "KEY".to_owned(),
        value: b"\x81\x92k".to_vec().into(),
    }];
    let id = node.run(&pod, config).await;
    let script =
        r#"printf %s "$KEY" | od -An -tx1; tr '\0' '\n' </proc/1/environ | grep -cxF "KEY=$KEY""#;
    assert_eq!(node.exec(&id, script).await.1, " 81 92 6b\n1\n");
    node.end().await;
}
