//! `pintle down` signals the Pintle that holds the data directory, and no other process.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};

use harness::{Signal, eventually};

use crate::LIMIT;

const PINTLE: &str = env!("CARGO_BIN_EXE_pintle");
/// Runs a program as process 1 of a new PID namespace, which ends with `unshare`.
const CONTAINER: [&str; 5] = ["unshare", "--pid", "--fork", "--mount-proc", "--kill-child"];

/// A process that is killed on drop.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        // It may have exited.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Running {
    fn has_exited(&mut self) -> bool {
        self.0.try_wait().unwrap().is_some()
    }
}

fn command(directory: &Path, line: &[&str]) -> Command {
    let mut command = Command::new(line[0]);
    command
        .args(&line[1..])
        .current_dir(directory)
        .stdin(Stdio::null());
    command
}

fn up(directory: &Path) -> Running {
    let log = directory.join("log");
    let arguments = [PINTLE, "up", "--no-node", "--api-port=0", "--store-port=0"];
    let mut command = command(directory, &arguments);
    command
        .stdout(File::create(&log).unwrap())
        .stderr(Stdio::null());
    let server = Running(command.spawn().unwrap());
    let is_ready = || fs::read_to_string(&log).unwrap().contains("is ready");
    assert!(eventually(LIMIT, is_ready));
    server
}

fn down(directory: &Path) -> Output {
    harness::output(&mut command(directory, &[PINTLE, "down"]), LIMIT).unwrap()
}

#[test]
fn a_server_in_a_container_is_stopped_from_its_host_only() {
    let directory = tempfile::tempdir().unwrap();
    // The host is a PID namespace too, so that its process 1 is the test's own.
    let script = r#"trap 'echo signalled' TERM
        "$@" "$0" up --no-node --api-port=0 --store-port=0 >log 2>&1 &
        until grep -qs 'is ready' log; do sleep 0.1; done
        "$@" sh -c 'trap "echo signalled" TERM; "$0" down 2>&1; echo sibling $?' "$0" | grep -Eo 'signalled|visible|sibling .*'
        "$0" down; echo host $?; wait"#;
    let arguments = [
        &CONTAINER[..],
        &["sh", "-c", script, PINTLE],
        &CONTAINER[..],
    ]
    .concat();
    let mut host = command(directory.path(), &arguments);
    let output = harness::output(&mut host, LIMIT * 2).unwrap();
    let printed = String::from_utf8_lossy(&output.stdout);
    assert_eq!(printed, "visible\nsibling 1\nhost 0\n", "{output:?}");
}

#[test]
fn a_suspended_server_is_stopped() {
    let directory = tempfile::tempdir().unwrap();
    let mut server = up(directory.path());
    harness::signal(&mut server.0, Signal::STOP).unwrap();
    let output = down(directory.path());
    assert!(output.status.success(), "{output:?}");
    assert!(eventually(LIMIT, || server.has_exited()));
}

#[test]
fn a_stale_pid_and_another_program_with_the_lock_are_not_signalled() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("pintle-data/pintle.lock");
    fs::create_dir(path.parent().unwrap()).unwrap();
    let lock = File::create(&path).unwrap();
    lock.lock().unwrap();
    // It even has the locked file open.
    let mut sleep = Command::new("sleep");
    sleep.arg("1000").stdin(lock.try_clone().unwrap());
    let mut bystander = Running(sleep.spawn().unwrap());
    fs::write(&path, bystander.0.id().to_string()).unwrap();
    let output = down(directory.path());
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(
        error.contains("not a pintle visible from here"),
        "{output:?}"
    );
    assert_eq!(output.status.code(), Some(1));
    assert!(!bystander.has_exited());
}
