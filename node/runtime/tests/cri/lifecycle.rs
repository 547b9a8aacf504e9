//! Tests of the container lifecycle.

use std::time::Instant;

use harness::DEADLINE;
use proto::cri::*;
use rustix::process::{Pid, Signal, kill_process};

use crate::node::{Node, shell, strings};

#[tokio::test]
async fn a_container_runs_and_leaves_its_log_and_exit_code() {
    let mut node = Node::start().await;
    let config = node.pod_config("first");
    let begin = Instant::now();
    let pod = node.pod(config).await;
    let id = node
        .run(&pod, shell("echo out; echo err >&2; printf open; exit 7"))
        .await;
    println!("pod and container run after {:?}", begin.elapsed());
    let status = node.ended(&id).await;
    assert_eq!((status.exit_code, status.reason.as_str()), (7, "Error"));
    assert!(status.started_at <= status.finished_at);
    let log = std::fs::read_to_string(&status.log_path).unwrap();
    let mut lines: Vec<&str> = log.lines().map(|line| &line[31..]).collect();
    lines.sort_unstable();
    assert_eq!(lines, ["stderr F err", "stdout F out", "stdout P open"]);
    node.end().await;
}

#[tokio::test]
async fn a_container_is_isolated_from_the_host() {
    let mut node = Node::start().await;
    let config = node.pod_config("alone");
    let pod = node.pod(config).await;
    let script = "echo $$; hostname; cat /etc/hostname; ls /dev | tr '\\n' ' '; ls /sys/class/net; \
                  [ -e /proc/1/root/bin/busybox ] && echo own; id; echo $HOSTNAME $HOME $PWD";
    let (code, text) = node.script(&pod, script).await;
    assert_eq!(code, 0, "{text}");
    let devices =
        "core fd full mqueue null ptmx pts random shm stderr stdin stdout tty urandom zero";
    for part in [
        "1\nalone\nalone\n",
        "own\nuid=0(root) gid=0(root)",
        "alone /root /\n",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
    for device in devices.split(' ').filter(|one| *one != "core") {
        assert!(text.contains(device), "{device}: {text}");
    }
    node.end().await;
}

#[tokio::test]
async fn a_missing_executable_fails_the_start() {
    let mut node = Node::start().await;
    let config = node.pod_config("wrong");
    let pod = node.pod(config).await;
    for (command, text) in [
        ("foo", r#"exec: "foo": executable file not found in $PATH"#),
        (
            "/foo",
            r#"exec: "/foo": stat /foo: no such file or directory"#,
        ),
        ("/etc/passwd", r#"exec: "/etc/passwd": permission denied"#),
    ] {
        let mut config = shell("");
        config.command = strings(&[command]);
        let id = node.create(&pod, config).await;
        let error = node.start_container(&id).await.unwrap_err();
        assert!(error.message().ends_with(text), "{error}");
        let status = node.status(&id).await;
        assert_eq!(
            (status.exit_code, status.reason.as_str()),
            (128, "StartError")
        );
        assert!(status.message.ends_with(text));
    }
    node.end().await;
}

#[tokio::test]
async fn stopping_sends_the_stop_signal_and_then_sigkill() {
    let mut node = Node::start().await;
    let config = node.pod_config("stop");
    let pod = node.pod(config).await;
    let graceful = "trap 'echo bye; exit 3' TERM; : >/ready; while :; do sleep 0.01; done";
    let graceful = node.run(&pod, shell(graceful)).await;
    let ignores_term = node
        .run(
            &pod,
            shell("trap '' TERM; : >/ready; while :; do sleep 0.01; done"),
        )
        .await;
    // Both have set their traps once the file exists.
    for id in [&graceful, &ignores_term] {
        let found = "until [ -e /ready ]; do sleep 0.01; done";
        assert_eq!(node.exec(id, found).await.0, 0);
    }
    for (id, code) in [(&graceful, 3), (&ignores_term, 137)] {
        let request = StopContainerRequest {
            container_id: id.clone(),
            timeout: if code == 3 { 120 } else { 1 },
        };
        node.cri.stop_container(request).await.unwrap();
        let status = node.status(id).await;
        assert_eq!(status.state(), ContainerState::ContainerExited);
        assert_eq!(status.exit_code, code);
    }
    node.end().await;
}

#[tokio::test]
async fn a_killed_script_does_not_outlive_its_children() {
    let mut node = Node::start().await;
    let config = node.pod_config("killed");
    let pod = node.pod(config).await;
    let script = "for i in $(seq 500); do sleep 1000 & done; trap 'exit 0' CHLD; : >/ready; while :; do :; done";
    for _ in 0..8 {
        let id = node.run(&pod, shell(script)).await;
        let found = "until [ -e /ready ]; do sleep 0.01; done";
        assert_eq!(node.exec(&id, found).await.0, 0);
        let request = StopContainerRequest {
            container_id: id.clone(),
            timeout: 0,
        };
        node.cri.stop_container(request).await.unwrap();
        assert_eq!(node.status(&id).await.exit_code, 137);
    }
    node.end().await;
}

#[tokio::test]
async fn the_children_of_an_exec_end_with_its_timeout_and_do_not_delay_its_result() {
    let mut node = Node::start().await;
    let config = node.pod_config("probes");
    let pod = node.pod(config).await;
    let id = node.run(&pod, shell("exec sleep 1000")).await;
    let request = ExecSyncRequest {
        container_id: id.clone(),
        cmd: strings(&["sh", "-c", "sleep 4321; true"]),
        timeout: 1,
    };
    let error = node.cri.exec_sync(request).await.unwrap_err();
    assert_eq!(error.code(), tonic::Code::DeadlineExceeded);
    let is_gone = "while ps | grep -q 'sleep 432[1]'; do sleep 0.1; done";
    assert_eq!(node.exec(&id, is_gone).await.0, 0);
    let result = node.exec(&id, "sleep 1000 & echo started").await;
    assert_eq!(result, (0, "started\n".to_owned()));
    node.end().await;
}

#[tokio::test]
async fn an_exec_that_starts_after_its_timeout_is_killed() {
    let mut node = Node::start().await;
    let config = node.pod_config("late");
    let pod = node.pod(config).await;
    let id = node.run(&pod, shell("exec tail -f /dev/null")).await;
    let request = ExecSyncRequest {
        container_id: id.clone(),
        cmd: strings(&["sleep", "4321"]),
        timeout: 1,
    };
    let shim = Pid::from_raw(node.shims()[0]).unwrap();
    kill_process(shim, Signal::STOP).unwrap();
    let result = node.cri.exec_sync(request).await;
    kill_process(shim, Signal::CONT).unwrap();
    assert_eq!(result.unwrap_err().code(), tonic::Code::DeadlineExceeded);

    // The shim takes requests in order, so by the end of this one it has started the first.
    assert_eq!(node.exec(&id, "true").await.0, 0);
    let is_killed = harness::eventually_async(DEADLINE, async || {
        node.exec(&id, "pidof sleep").await.0 == 1
    });
    assert!(is_killed.await);
    node.end().await;
}

#[tokio::test]
async fn each_state_change_emits_an_event() {
    let mut node = Node::start().await;
    let events = node.cri.get_container_events(GetEventsRequest {}).await;
    let mut events = events.unwrap().into_inner();
    let config = node.pod_config("events");
    let pod = node.pod(config).await;
    let id = node.run(&pod, shell("exit 0")).await;
    node.ended(&id).await;
    let container_id = id.clone();
    let request = RemoveContainerRequest { container_id };
    node.cri.remove_container(request).await.unwrap();
    let mut kinds = Vec::new();
    while kinds.len() < 4 {
        let event = tokio::time::timeout(DEADLINE, events.message()).await;
        let event = event.unwrap().unwrap().unwrap();
        assert_eq!(event.pod_sandbox_status.as_ref().unwrap().id, pod);
        if event.container_id == id {
            kinds.push(event.container_event_type().as_str_name());
        }
    }
    kinds.sort_unstable();
    assert_eq!(
        kinds,
        [
            "CONTAINER_CREATED_EVENT",
            "CONTAINER_DELETED_EVENT",
            "CONTAINER_STARTED_EVENT",
            "CONTAINER_STOPPED_EVENT"
        ]
    );
    node.end().await;
}

#[tokio::test]
async fn lists_are_filtered() {
    let mut node = Node::start().await;
    let config = node.pod_config("list");
    let pod = node.pod(config).await;
    let done = node.run(&pod, shell("exit 0")).await;
    node.ended(&done).await;
    let runs = node.run(&pod, shell("exec sleep 1000")).await;
    let filter = |state: ContainerState, label: &str| ListContainersRequest {
        filter: Some(ContainerFilter {
            state: Some(ContainerStateValue {
                state: state.into(),
            }),
            label_selector: [("app".to_owned(), label.to_owned())].into(),
            ..ContainerFilter::default()
        }),
    };
    for (state, label, wanted) in [
        (ContainerState::ContainerRunning, "test", vec![&runs]),
        (ContainerState::ContainerExited, "test", vec![&done]),
        (ContainerState::ContainerExited, "other", vec![]),
    ] {
        let found = node
            .cri
            .list_containers(filter(state, label))
            .await
            .unwrap();
        let found = found.into_inner().containers;
        let found: Vec<&String> = found.iter().map(|one| &one.id).collect();
        assert_eq!(found, wanted);
    }
    node.end().await;
}

#[tokio::test]
async fn nothing_is_left_of_a_removed_pod() {
    let mut node = Node::start().await;
    let config = node.pod_config("gone");
    let parent = config.linux.as_ref().unwrap().cgroup_parent.clone();
    let pod = node.pod(config).await;
    let id = node.run(&pod, shell("sleep 1000 & exec sleep 1000")).await;
    let is_v2 = std::path::Path::new("/sys/fs/cgroup/cgroup.controllers").exists();
    let hierarchy = if is_v2 { "" } else { "/memory" };
    let memory = std::path::PathBuf::from(format!("/sys/fs/cgroup{hierarchy}{parent}"));
    assert!(memory.join(&id).exists());
    for _ in 0..2 {
        let pod_sandbox_id = pod.clone();
        let request = RemovePodSandboxRequest { pod_sandbox_id };
        node.cri.remove_pod_sandbox(request).await.unwrap();
    }
    assert!(!memory.exists());
    for (directory, below) in [("root/pods", 0), ("root/containers", 0), ("state", 0)] {
        let entries = std::fs::read_dir(node.path(directory)).unwrap();
        assert_eq!(entries.count(), below, "{directory}");
    }
    node.end().await;
}
