//! The ways from a container to the host's files through `/proc`. The file to reach is the test's own.

use std::fs;
use std::os::unix::fs::symlink;

use proto::cri::*;
use serde_json::json;

use crate::node::{Node, secured, strings};
use crate::rootfs::{custom, node_with};

/// Writes the file, and returns its directory.
fn outside(node: &Node) -> String {
    let directory = node.path("outside");
    fs::create_dir(&directory).unwrap();
    fs::write(directory.join("f"), "of the host\n").unwrap();
    directory.display().to_string()
}

fn options(pid: NamespaceMode) -> Option<NamespaceOption> {
    Some(NamespaceOption {
        pid: pid.into(),
        ..NamespaceOption::default()
    })
}

async fn pod(node: &mut Node, pid: NamespaceMode) -> String {
    let mut config = node.pod_config(pid.as_str_name());
    let linux = config.linux.get_or_insert_default();
    linux
        .security_context
        .get_or_insert_default()
        .namespace_options = options(pid);
    node.pod(config).await
}

fn container(script: &str, pid: NamespaceMode, capabilities: &[&str]) -> ContainerConfig {
    let context = LinuxContainerSecurityContext {
        namespace_options: options(pid),
        capabilities: Some(Capability {
            add_capabilities: strings(capabilities),
            ..Capability::default()
        }),
        ..LinuxContainerSecurityContext::default()
    };
    secured(script, context)
}

#[tokio::test]
async fn process_1_of_a_shared_namespace_has_nothing_and_reaps() {
    let mut node = Node::start().await;
    let pod = pod(&mut node, NamespaceMode::Pod).await;
    let debugger = container("exec sleep 1000", NamespaceMode::Pod, &["SYS_PTRACE"]);
    let id = node.run(&pod, debugger).await;
    for (script, expected) in [
        (
            "ls -A /proc/1/root/ /proc/1/cwd/ /proc/1/root/.. | grep -v : | xargs",
            "\n",
        ),
        (
            "touch /proc/1/root/f 2>/dev/null || echo read-only",
            "read-only\n",
        ),
        ("wc -l </proc/1/mountinfo", "1\n"),
        ("ls /proc/1/fd; grep -o ' /.*' /proc/1/maps", " /pause\n"),
        (
            "grep ^Cap /proc/1/status | cut -f2 | uniq",
            "0000000000000000\n",
        ),
        (
            "grep -E '^(Uid|NoNewPrivs|Seccomp):' /proc/1/status | cut -f2 | xargs",
            "65535 1 2\n",
        ),
        (
            "orphan=$(sleep 0.1 >/dev/null & echo $!); while [ -e /proc/$orphan ]; do sleep 0.1; done; echo reaped",
            "reaped\n",
        ),
    ] {
        assert_eq!(node.exec(&id, script).await.1, expected, "{script}");
    }
    node.end().await;
}

#[tokio::test]
async fn a_working_directory_stays_in_the_container() {
    let mut node = Node::start().await;
    let outside = outside(&node);
    for pid in [NamespaceMode::Pod, NamespaceMode::Node] {
        let pod = pod(&mut node, pid).await;
        let process = match pid {
            NamespaceMode::Node => std::process::id(),
            _ => 1,
        };
        let descriptors = (3..9).map(|number| format!("/proc/self/fd/{number}/../../../../.."));
        for start in descriptors.chain([format!("/proc/{process}/root")]) {
            let mut config = container("cat f", pid, &["SYS_PTRACE"]);
            config.working_dir = format!("{start}{outside}");
            let id = node.create(&pod, config).await;
            let error = node.start_container(&id).await.unwrap_err();
            assert!(error.message().contains(&start), "{error}");
        }
        let mut config = container("pwd -P", pid, &[]);
        config.working_dir = "/proc/self/root/srv".to_owned();
        assert_eq!(node.output(&pod, config).await.1, "/srv\n");
    }
    node.end().await;
}

#[tokio::test]
async fn an_exec_follows_no_link_that_the_container_made_to_the_host() {
    let mut node = Node::start().await;
    let outside = outside(&node);
    let pod = pod(&mut node, NamespaceMode::Node).await;
    let mut config = container("exec sleep 1000", NamespaceMode::Node, &["SYS_PTRACE"]);
    config.working_dir = "/work".to_owned();
    let id = node.run(&pod, config).await;
    let link = format!(
        "rmdir /work; ln -s /proc/{}/root{outside} /work",
        std::process::id()
    );
    assert_eq!(node.exec(&id, &link).await, (0, String::new()));
    let request = ExecSyncRequest {
        container_id: id,
        cmd: strings(&["cat", "f"]),
        timeout: 20,
    };
    let error = node.cri.exec_sync(request).await.unwrap_err();
    assert!(
        error.message().contains("outside the container's root"),
        "{error}"
    );
    node.end().await;
}

#[tokio::test]
async fn a_passwd_file_is_not_read_from_the_host() {
    let host = tempfile::tempdir().unwrap();
    let passwd = host.path().join("passwd");
    fs::write(&passwd, "root:x:0:0::/of-the-host:/bin/sh\n").unwrap();
    let target = format!("/proc/{}/root{}", std::process::id(), passwd.display());
    let mut node = node_with(json!({}), |files| {
        symlink(target, files.join("link")).unwrap()
    })
    .await;
    let pod = pod(&mut node, NamespaceMode::Node).await;
    let config = custom(container("exec sleep 1000", NamespaceMode::Node, &[]));
    let id = node.run(&pod, config).await;
    assert_eq!(
        node.exec(&id, "mv /link /etc/passwd; echo $HOME").await.1,
        "/root\n"
    );
    assert_eq!(node.exec(&id, "echo $HOME").await.1, "/\n");
    node.end().await;
}

#[tokio::test]
async fn a_starting_process_shows_no_host_files_to_a_debugger() {
    let mut node = Node::start().await;
    let outside = outside(&node);
    let pod = pod(&mut node, NamespaceMode::Pod).await;
    let watch = format!(
        "until [ -e /dev/shm/stop ]; do for p in /proc/[0-9]*; do [ -e $p/root{outside}/f ] && echo $p; done; done; echo end"
    );
    let debugger = container(&watch, NamespaceMode::Pod, &["SYS_PTRACE"]);
    let id = node.run(&pod, debugger).await;
    for _ in 0..10 {
        assert_eq!(node.exec(&id, "exit 3").await.0, 3);
        let sibling = container("exit 4", NamespaceMode::Pod, &[]);
        assert_eq!(node.output(&pod, sibling).await.0, 4);
    }
    node.output(
        &pod,
        container("touch /dev/shm/stop", NamespaceMode::Pod, &[]),
    )
    .await;
    let log = fs::read_to_string(node.ended(&id).await.log_path).unwrap();
    assert_eq!(crate::node::messages(&log), "end\n");
    node.end().await;
}
