//! Tests that pods survive a crash of the server.

use std::fs::File;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;
use std::time::Duration;

use harness::{wait_for, wait_for_async};
use proto::cri::{
    ContainerState, KeyValue, ListPodSandboxRequest, Mount, PodSandboxState,
    RemoveContainerRequest, StopContainerRequest, StopPodSandboxRequest,
};
use rustix::process::{Pid, Signal, kill_process};
use tokio::time::timeout;

use crate::node::{Node, messages, shell};

#[tokio::test]
async fn containers_outlive_the_server_and_are_recovered() {
    let mut node = Node::start().await;
    let config = node.pod_config("survivor");
    let pod = node.pod(config).await;
    let go = node.path("logs").join("go");
    std::fs::create_dir_all(node.path("logs")).unwrap();
    let mut ends = shell("until [ -e /logs/go ]; do sleep 0.01; done; echo after; exit 5");
    ends.mounts.push(proto::cri::Mount {
        container_path: "/logs".to_owned(),
        host_path: node.path("logs").display().to_string(),
        ..proto::cri::Mount::default()
    });
    let runs = node.run(&pod, shell("echo before; exec sleep 1000")).await;
    let ends = node.run(&pod, ends).await;
    node.restart().await;
    assert_eq!(
        node.status(&runs).await.state(),
        ContainerState::ContainerRunning
    );
    assert_eq!(
        node.exec(&runs, "echo hello").await,
        (0, "hello\n".to_owned())
    );
    std::fs::write(go, "").unwrap();
    let status = node.ended(&ends).await;
    assert_eq!(status.exit_code, 5);
    let log = std::fs::read_to_string(status.log_path).unwrap();
    assert_eq!(messages(&log), "after\n");
    // An exit while the server was down is recovered too.
    node.restart().await;
    assert_eq!(node.status(&ends).await.exit_code, 5);
    node.end().await;
}

#[tokio::test]
async fn a_container_whose_start_was_abandoned_does_not_run_after_it_is_stopped() {
    const PAUSE: Duration = Duration::from_millis(500);
    let mut node = Node::start().await;
    let config = node.pod_config("late");
    let pod = node.pod(config).await;
    let shim = Pid::from_raw(node.shims()[0]).unwrap();
    let resume = async || {
        tokio::time::sleep(PAUSE).await;
        kill_process(shim, Signal::CONT).unwrap();
    };
    let program = format!("sleep 1000.{}", std::process::id());
    for (restarts, removes) in [(false, false), (false, true), (true, false), (true, true)] {
        let container_id = node.create(&pod, shell(&format!("exec {program}"))).await;
        kill_process(shim, Signal::STOP).unwrap();
        let started = timeout(PAUSE, node.start_container(&container_id)).await;
        assert!(started.is_err());
        let stop = async {
            if restarts {
                node.restart().await;
            }
            if removes {
                let request = RemoveContainerRequest { container_id };
                node.cri.remove_container(request).await.unwrap();
            } else {
                let request = StopContainerRequest {
                    container_id,
                    timeout: 0,
                };
                node.cri.stop_container(request).await.unwrap();
            }
        };
        tokio::join!(stop, resume());

        // By the end of another container, the shim has also started the first.
        assert_eq!(node.script(&pod, "true").await.0, 0);
        let found = Command::new("pgrep").args(["-f", &program]).output();
        let pids = String::from_utf8(found.unwrap().stdout).unwrap();
        assert_eq!(pids, "", "restarts: {restarts}, removes: {removes}");
    }
    node.end().await;
}

/// Mounts a FUSE file system without a daemon. It does not respond until the returned file is closed.
fn mount_hung(node: &Node) -> File {
    let fuse = File::options().read(true).write(true).open("/dev/fuse");
    let fuse = fuse.unwrap();
    std::fs::create_dir_all(node.path("data/hung")).unwrap();
    let mounted = Command::new("nsenter")
        .args(["--mount", "--target", &node.pid().to_string()])
        .args(["mount", "-i", "-n", "-t", "fuse", "-o"])
        .args(["fd=0,rootmode=40000,user_id=0,group_id=0", "hung"])
        .arg(node.path("data/hung"))
        .stdin(fuse.try_clone().unwrap())
        .status();
    assert!(mounted.unwrap().success());
    fuse
}

/// Starts a container that looks for its program on that file system first, and gives up waiting for it.
async fn start_hung(node: &mut Node, pod: &str) -> String {
    let mut config = shell("exec /bin/sleep 1000");
    config.envs = vec![KeyValue {
        key: "PATH".to_owned(),
        value: "/data/hung:/bin".into(),
    }];
    config.mounts = vec![Mount {
        host_path: node.path("data").display().to_string(),
        container_path: "/data".to_owned(),
        ..Mount::default()
    }];
    let id = node.create(pod, config).await;
    let started = timeout(Duration::from_secs(2), node.start_container(&id)).await;
    assert!(started.is_err(), "{started:?}");
    id
}

fn children(pid: i32) -> Vec<String> {
    let found = Command::new("pgrep")
        .arg("-P")
        .arg(pid.to_string())
        .output();
    let found = String::from_utf8(found.unwrap().stdout).unwrap();
    found.lines().map(str::to_owned).collect()
}

#[tokio::test]
async fn a_start_that_hangs_can_be_stopped() {
    let mut node = Node::start().await;
    let config = node.pod_config("hung");
    let pod = node.pod(config).await;
    let _fuse = mount_hung(&node);
    let shim = node.shims()[0];
    let children_before = children(shim);
    for restarts in [false, true] {
        let container_id = start_hung(&mut node, &pod).await;
        if restarts {
            node.restart().await;
        }
        let request = StopContainerRequest {
            container_id,
            timeout: 0,
        };
        let stopped = timeout(Duration::from_secs(60), node.cri.stop_container(request)).await;
        stopped.unwrap().unwrap();
        assert_eq!(children(shim), children_before, "restarts: {restarts}");
    }
    node.end().await;
}

#[tokio::test]
async fn a_start_that_hangs_since_before_a_restart_ends_with_its_sandbox() {
    let mut node = Node::start().await;
    let config = node.pod_config("hung");
    let pod_sandbox_id = node.pod(config).await;
    let _fuse = mount_hung(&node);
    let shim = node.shims()[0];
    let before = children(shim);
    start_hung(&mut node, &pod_sandbox_id).await;
    let new_child = || children(shim).into_iter().find(|it| !before.contains(it));
    let hung = wait_for("the container's process", new_child, Option::is_some).unwrap();
    node.restart().await;

    let request = StopPodSandboxRequest { pod_sandbox_id };
    node.cri.stop_pod_sandbox(request).await.unwrap();
    // A process that has exited has no command line, even before it is reaped.
    let command_line = || std::fs::read(format!("/proc/{hung}/cmdline")).unwrap_or_default();
    wait_for("the end of the process", command_line, Vec::is_empty);
    node.end().await;
}

#[tokio::test]
async fn a_container_that_starts_after_a_restart_is_reported_as_running() {
    let mut node = Node::start().await;
    let config = node.pod_config("slow");
    let pod = node.pod(config).await;
    let fuse = mount_hung(&node);
    let id = start_hung(&mut node, &pod).await;
    node.restart().await;
    assert_eq!(
        node.status(&id).await.state(),
        ContainerState::ContainerCreated
    );

    drop(fuse);
    let state = async || node.status(&id).await.state();
    let is_running = |it: &ContainerState| *it == ContainerState::ContainerRunning;
    wait_for_async("the start", state, is_running).await;
    node.end().await;
}

#[tokio::test]
async fn only_a_pod_whose_shim_is_too_old_is_stopped() {
    /// The tag of the record's `protocol`. In protobuf, the last value of a field counts.
    const PROTOCOL: u8 = 9 << 3;
    let mut node = Node::start().await;
    let mut containers = Vec::new();
    for (name, protocol) in [("old", 3), ("recent", 4)] {
        let config = node.pod_config(name);
        let pod = node.pod(config).await;
        let script = "trap 'exit 7' TERM; touch /up; while true; do sleep 0.01; done";
        let container = node.run(&pod, shell(script)).await;
        let has_trap = "until [ -e /up ]; do sleep 0.01; done";
        node.exec(&container, has_trap).await;
        containers.push(container);
        let path = node.path("root/pods").join(&pod).join("record");
        let mut record = std::fs::read(&path).unwrap();
        record.extend([PROTOCOL, protocol]);
        std::fs::write(path, record).unwrap();
    }
    assert_eq!(runtime::outdated_pods(&node.path("root")), ["default/old"]);

    node.restart().await;
    assert_eq!(node.status(&containers[0]).await.exit_code, 7);
    assert_eq!(node.exec(&containers[1], "true").await.0, 0);
    wait_for("one shim", || node.shims(), |shims| shims.len() == 1);
    assert!(runtime::outdated_pods(&node.path("root")).is_empty());
    let network = runtime::network::Settings::new(node.path("root/network"));
    assert_eq!(network.bridged_pods(), Some(1));
    let log = std::fs::read_to_string(node.path("server.log")).unwrap();
    assert!(log.contains("default/old"), "{log}");
    node.end().await;
}

#[tokio::test]
async fn an_empty_record_costs_no_other_pod_its_files() {
    let mut node = Node::start().await;
    let config = node.pod_config("survivor");
    let pod = node.pod(config).await;
    let damaged = node.path("root/pods/damaged");
    std::fs::create_dir(&damaged).unwrap();
    std::fs::write(damaged.join("record"), "").unwrap();
    node.restart().await;
    assert!(!damaged.exists());
    assert_eq!(node.script(&pod, "cat /etc/hostname").await.1, "survivor\n");
    node.end().await;
}

#[tokio::test]
async fn a_sandbox_whose_teardown_was_interrupted_is_not_ready() {
    const PLUGIN: &str = r#"#!/bin/sh
cat > /dev/null
case $CNI_COMMAND in
ADD) echo '{"cniVersion": "1.0.0", "ips": [{"address": "10.99.0.2/24"}]}' ;;
DEL) if mkdir "$0.once"; then kill -9 $PPID; fi ;;
esac
"#;
    const LIST: &str = r#"{"cniVersion": "1.0.0", "name": "net", "plugins": [{"type": "fatal"}]}"#;
    let prelude = r#"set -- "$@" --cni-bin-dir "$DIR/cni""#;
    let mut node = Node::start_with(prelude, |directory| {
        let (list, plugin) = (
            directory.join("cni/net.conflist"),
            directory.join("cni/fatal"),
        );
        std::fs::create_dir(directory.join("cni")).unwrap();
        std::fs::write(list, LIST).unwrap();
        std::fs::write(&plugin, PLUGIN).unwrap();
        std::fs::set_permissions(plugin, std::fs::Permissions::from_mode(0o755)).unwrap();
    })
    .await;
    let config = node.pod_config("halfway");
    let pod_sandbox_id = node.pod(config).await;
    let stop = StopPodSandboxRequest { pod_sandbox_id };
    node.cri.stop_pod_sandbox(stop).await.unwrap_err();

    node.restart().await;
    let pods = node.cri.list_pod_sandbox(ListPodSandboxRequest::default());
    let state = pods.await.unwrap().into_inner().items[0].state();
    node.end().await;
    assert_eq!(state, PodSandboxState::SandboxNotready);
}
