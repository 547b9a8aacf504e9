//! Shims are forked from one launcher, and are children of the server.

use std::fs;

use harness::wait_until;
use rustix::process::{Pid, Signal, kill_process};

use crate::node::Node;

fn read(pid: i32, file: &str) -> String {
    fs::read_to_string(format!("/proc/{pid}/{file}")).unwrap_or_default()
}

/// The server's children with this last argument.
fn children(node: &Node, role: &str) -> Vec<i32> {
    let threads = fs::read_dir(format!("/proc/{}/task", node.pid())).unwrap();
    let list = |thread: fs::DirEntry| fs::read_to_string(thread.path().join("children")).ok();
    let lists: String = threads.flatten().filter_map(list).collect();
    let pids = lists.split_whitespace().map(|pid| pid.parse().unwrap());
    pids.filter(|pid| read(*pid, "cmdline").trim_end_matches('\0').ends_with(role))
        .collect()
}

/// The line of the executable's first mapping.
fn base(pid: i32) -> String {
    read(pid, "maps").lines().next().unwrap().to_owned()
}

#[tokio::test]
async fn shims_share_the_launchers_pages_but_not_the_servers_layout() {
    let mut node = Node::start().await;
    for name in ["one", "two"] {
        node.pod(node.pod_config(name)).await;
    }
    let (shims, launchers) = (children(&node, "pod"), children(&node, "launcher"));
    assert_eq!((shims.len(), launchers.len()), (2, 1));
    for shim in &shims {
        assert_eq!(base(*shim), base(launchers[0]));
        assert_ne!(base(*shim), base(node.pid()));
    }
    for pod in node
        .cri
        .list_pod_sandbox(proto::cri::ListPodSandboxRequest::default())
        .await
        .unwrap()
        .into_inner()
        .items
    {
        let request = proto::cri::StopPodSandboxRequest {
            pod_sandbox_id: pod.id,
        };
        node.cri.stop_pod_sandbox(request).await.unwrap();
    }
    let are_reaped = || shims.iter().all(|shim| read(*shim, "stat").is_empty());
    wait_until(are_reaped);
    node.end().await;
}

#[tokio::test]
async fn a_dead_or_frozen_launcher_is_replaced_and_none_outlives_the_server() {
    let mut node = Node::start().await;
    let first = node.pod(node.pod_config("first")).await;
    let launcher = children(&node, "launcher")[0];
    kill_process(Pid::from_raw(launcher).unwrap(), Signal::KILL).unwrap();
    wait_until(|| read(launcher, "stat").is_empty());
    let second = node.pod(node.pod_config("second")).await;
    let launcher = children(&node, "launcher")[0];
    kill_process(Pid::from_raw(launcher).unwrap(), Signal::STOP).unwrap();
    let third = node.pod(node.pod_config("third")).await;
    wait_until(|| read(launcher, "stat").is_empty());
    let launcher = children(&node, "launcher")[0];
    node.restart().await;
    wait_until(|| read(launcher, "cmdline").is_empty());
    for pod in [first, second, third] {
        assert_eq!(node.script(&pod, "echo alive").await.1, "alive\n");
    }
    node.end().await;
}
