//! `pintle down` signals the Pintle that holds the data directory, and no other process.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Command, Output};

use harness::{ControlPlane, DEADLINE, Signal};

/// Runs a program as process 1 of a new PID namespace, which ends with `unshare`.
const CONTAINER: [&str; 5] = ["unshare", "--pid", "--fork", "--mount-proc", "--kill-child"];

fn down(directory: &Path) -> Output {
    let mut command = Command::new(harness::binary("pintle").unwrap());
    harness::output(command.arg("down").current_dir(directory), DEADLINE).unwrap()
}

mod long {
    use super::*;

    #[test]
    fn a_server_in_a_container_is_stopped_from_its_host_only() {
        let directory = tempfile::tempdir().unwrap();
        // The host is a PID namespace too, so that its process 1 is the test's own.
        let script = r#"trap 'echo signalled' TERM
        "$@" "$0" up --no-node --api-port=0 --store-port=0 >log 2>&1 &
        until grep -qs 'is ready' log; do sleep 0.1; done
        "$@" sh -c 'trap "echo signalled" TERM; "$0" down 2>&1; echo sibling $?' "$0" | grep -Eo 'signalled|visible|sibling .*'
        "$0" down; echo host $?; wait"#;
        let mut host = Command::new(CONTAINER[0]);
        host.args(&CONTAINER[1..])
            .args(["sh", "-c", script])
            .arg(harness::binary("pintle").unwrap())
            .args(CONTAINER)
            .current_dir(&directory);
        let output = harness::output(&mut host, DEADLINE).unwrap();
        let printed = String::from_utf8_lossy(&output.stdout);
        assert_eq!(printed, "visible\nsibling 1\nhost 0\n", "{output:?}");
    }

    #[test]
    fn a_suspended_server_is_stopped() {
        let mut server = ControlPlane::start(&[]);
        server.process().signal(Signal::STOP).unwrap();
        let output = down(server.dir());
        assert!(output.status.success(), "{output:?}");
        server.process().wait();
    }

    #[tokio::test]
    async fn a_stale_pid_and_another_program_with_the_lock_are_not_signalled() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("pintle-data/pintle.lock");
        fs::create_dir(path.parent().unwrap()).unwrap();
        let lock = File::create(&path).unwrap();
        lock.lock().unwrap();
        // It even has the locked file open.
        let mut sleep = tokio::process::Command::new("sleep");
        sleep.arg("1000").stdin(lock.try_clone().unwrap());
        let mut bystander = sleep.kill_on_drop(true).spawn().unwrap();
        fs::write(&path, bystander.id().unwrap().to_string()).unwrap();
        let output = down(directory.path());
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(
            error.contains("not a pintle visible from here"),
            "{output:?}"
        );
        assert_eq!(output.status.code(), Some(1));
        assert_eq!(bystander.try_wait().unwrap(), None);
    }
}
