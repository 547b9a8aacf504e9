//! Tests of exec, attach and port-forward through CRI's streaming URLs.

use harness::DEADLINE;
use proto::cri::*;
use streams::client::Command;
use streams::server::{End, Size, Wanted};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::node::{Node, shell, strings};

pub(crate) async fn command(node: &Node, url: &str, wanted: Wanted) -> Command {
    let url: http::Uri = url.parse().unwrap();
    let address = url.authority().unwrap().as_str().parse().unwrap();
    let stream = node.dial(address).await;
    streams::client::exec(stream, &url, wanted).await.unwrap()
}

pub(crate) async fn read(reader: Option<streams::Reader>) -> String {
    let mut text = String::new();
    reader.unwrap().read_to_string(&mut text).await.unwrap();
    text
}

#[tokio::test]
async fn a_command_has_streams_and_an_exit_code() {
    let mut node = Node::start().await;
    let config = node.pod_config("exec");
    let pod = node.pod(config).await;
    let id = node.run(&pod, shell("exec sleep 1000")).await;
    let wanted = Wanted {
        stdin: true,
        stdout: true,
        stderr: true,
        tty: false,
    };
    let request = ExecRequest {
        container_id: id.clone(),
        cmd: strings(&["sh", "-c", "cat; echo err >&2; exit 7"]),
        stdin: true,
        stdout: true,
        stderr: true,
        tty: false,
    };
    let url = node.cri.exec(request).await.unwrap().into_inner().url;
    let mut run = command(&node, &url, wanted).await;
    let mut stdin = run.stdin.take().unwrap();
    stdin.write_all(b"hello").await.unwrap();
    drop(stdin);
    assert_eq!(read(run.stdout).await, "hello");
    assert_eq!(read(run.stderr).await, "err\n");
    assert_eq!(run.ending.wait().await, End::Exited(7));
    node.end().await;
}

#[tokio::test]
async fn a_terminal_has_a_size_and_an_echo() {
    let mut node = Node::start().await;
    let config = node.pod_config("tty");
    let pod = node.pod(config).await;
    let id = node.run(&pod, shell("exec sleep 1000")).await;
    let wanted = Wanted {
        stdin: true,
        stdout: true,
        stderr: false,
        tty: true,
    };
    // stty fails until the terminal has a size.
    let script = "until [ \"$(stty size 2> /dev/null)\" = '33 111' ]; do :; done; \
                  read x; tty; echo got $x $TERM";
    let request = ExecRequest {
        container_id: id,
        cmd: strings(&["sh", "-c", script]),
        stdin: true,
        stdout: true,
        stderr: false,
        tty: true,
    };
    let url = node.cri.exec(request).await.unwrap().into_inner().url;
    let mut run = command(&node, &url, wanted).await;
    let size = Size {
        width: 111,
        height: 33,
    };
    run.terminal.as_mut().unwrap().resize(size).await.unwrap();
    let mut output = run.stdout.take().unwrap();
    let stdin = run.stdin.as_mut().unwrap();
    stdin.write_all(b"line\n").await.unwrap();
    let mut text = String::new();
    output.read_to_string(&mut text).await.unwrap();
    assert_eq!(text, "line\r\n/dev/pts/0\r\ngot line xterm\r\n");
    assert_eq!(run.ending.wait().await, End::Exited(0));
    node.end().await;
}

pub(crate) async fn attach(node: &mut Node, id: &str) -> Command {
    let wanted = Wanted {
        stdin: true,
        stdout: true,
        stderr: true,
        tty: false,
    };
    let request = AttachRequest {
        container_id: id.to_owned(),
        stdin: true,
        tty: false,
        stdout: true,
        stderr: true,
        seen: None,
    };
    let url = node.cri.attach(request).await.unwrap().into_inner().url;
    command(node, &url, wanted).await
}

/// A container with `stdin_once`.
async fn waiting(node: &mut Node, pod: &str, script: &str) -> String {
    let config = node.pod_config(pod);
    let pod = node.pod(config).await;
    let mut config = shell(script);
    config.stdin = true;
    config.stdin_once = true;
    node.run(&pod, config).await
}

#[tokio::test]
async fn attach_connects_to_the_containers_stdio() {
    let mut node = Node::start().await;
    let script = "while read x; do echo got $x; done; echo end";
    let id = waiting(&mut node, "attach", script).await;
    let mut run = attach(&mut node, &id).await;
    let mut stdin = run.stdin.take().unwrap();
    stdin.write_all(b"one\ntwo\n").await.unwrap();
    drop(stdin);
    assert_eq!(read(run.stdout).await, "got one\ngot two\nend\n");
    let status = node.ended(&id).await;
    let log = std::fs::read_to_string(status.log_path).unwrap();
    assert_eq!(crate::node::messages(&log), "got one\ngot two\nend\n");
    node.end().await;
}

#[tokio::test]
async fn a_late_first_attach_misses_no_output() {
    let mut node = Node::start().await;
    let script = "echo early; echo wrong >&2; read x; echo late";
    let id = waiting(&mut node, "late", script).await;
    let log = node.status(&id).await.log_path;
    let is_logged = harness::eventually_async(DEADLINE, async || {
        let log = std::fs::read_to_string(&log).unwrap();
        log.contains("early") && log.contains("wrong")
    });
    assert!(is_logged.await);
    let mut run = attach(&mut node, &id).await;
    run.stdin.take().unwrap().write_all(b"on\n").await.unwrap();
    assert_eq!(read(run.stdout).await, "early\nlate\n");
    assert_eq!(read(run.stderr).await, "wrong\n");
    node.end().await;
}

#[tokio::test]
async fn the_end_of_input_detaches_a_client_if_the_containers_stdin_stays_open() {
    let mut node = Node::start().await;
    let pod = node.pod(node.pod_config("open")).await;
    let mut config = shell("read a; read b; echo $a $b");
    config.stdin = true;
    let id = node.run(&pod, config).await;
    for line in ["one\n", "two\n"] {
        let mut run = attach(&mut node, &id).await;
        let mut stdin = run.stdin.take().unwrap();
        stdin.write_all(line.as_bytes()).await.unwrap();
        drop(stdin);
        let end = tokio::time::timeout(DEADLINE, run.ending.wait()).await;
        assert_eq!(end.unwrap(), End::Exited(0));
    }
    let log = std::fs::read_to_string(node.ended(&id).await.log_path).unwrap();
    assert_eq!(crate::node::messages(&log), "one two\n");
    node.end().await;
}

#[tokio::test]
async fn a_silent_container_keeps_no_pipes_of_clients_that_have_left() {
    let mut node = Node::start().await;
    let pod = node.pod(node.pod_config("silent")).await;
    let mut config = shell("exec cat");
    config.stdin = true;
    let id = node.run(&pod, config).await;
    let shims = node.shims();
    let pipes = || {
        let lists = shims
            .iter()
            .flat_map(|pid| std::fs::read_dir(format!("/proc/{pid}/fd")));
        let targets = lists
            .flatten()
            .flatten()
            .flat_map(|entry| std::fs::read_link(entry.path()));
        targets
            .filter(|target| target.to_string_lossy().starts_with("pipe:"))
            .count()
    };
    let before = pipes();
    let run = attach(&mut node, &id).await;
    assert!(harness::eventually_async(DEADLINE, async || pipes() > before).await);
    drop(run);
    assert!(harness::eventually_async(DEADLINE, async || pipes() == before).await);
    node.end().await;
}
