//! Tests that pods survive a crash of the server.

use std::os::unix::fs::PermissionsExt as _;

use proto::cri::{ContainerState, ListPodSandboxRequest, PodSandboxState, StopPodSandboxRequest};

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
