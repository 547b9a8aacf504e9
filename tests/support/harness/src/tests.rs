//! The harness against small shell scripts that stand in for a server, so that its own tests need
//! nothing built.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use tempfile::TempDir;

use crate::{DEADLINE, Error, Options, Process, Server, eventually, get, output, tool, wait_until};

/// Deadlines for a shell that never exits. The second applies if the shell was killed before its first command.
const LIMITS: [Duration; 2] = [Duration::from_millis(300), Duration::from_secs(20)];

/// Writes an executable script and returns its path.
fn script(dir: &TempDir, body: &str) -> PathBuf {
    let path = dir.path().join("server");
    fs::write(&path, format!("#!/bin/sh\n{body}\n")).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
    path
}

fn process_runs(pid: u32) -> bool {
    PathBuf::from(format!("/proc/{pid}")).exists()
}

#[test]
fn eventually_polls_at_least_once_and_stops_at_the_deadline() {
    assert!(eventually(Duration::ZERO, || true));
    let start = Instant::now();
    assert!(!eventually(Duration::from_millis(50), || false));
    assert!(start.elapsed() >= Duration::from_millis(50));
}

#[test]
fn a_server_that_exits_at_once_is_reported_with_its_log() {
    let dir = TempDir::new().unwrap();
    let binary = script(&dir, "echo 'cannot open the moon' >&2; exit 7");
    let error = Server::start(binary, &["--phase=full"]).unwrap_err();
    let Error::Exited {
        command,
        status,
        log,
    } = error
    else {
        panic!("{error}")
    };
    assert_eq!(status.code(), Some(7));
    assert!(command.ends_with("--phase=full"), "{command}");
    assert_eq!(log, "cannot open the moon");
}

#[test]
fn a_server_that_never_gets_ready_is_killed() {
    let dir = TempDir::new().unwrap();
    let pid_file = dir.path().join("pid");
    let binary = script(
        &dir,
        &format!("echo $$ > {}; exec sleep 600", pid_file.display()),
    );
    let pid = LIMITS.into_iter().find_map(|limit| {
        let mut options = Options::new(&binary);
        options.ready_limit = limit;
        let error = Server::start_with(options).unwrap_err();
        assert!(matches!(error, Error::NotReady { .. }), "{error}");
        let pid = fs::read_to_string(&pid_file).ok()?;
        pid.trim().parse::<u32>().ok()
    });
    assert!(!process_runs(pid.unwrap()));
}

#[test]
fn a_port_conflict_is_retried_with_other_ports() {
    let dir = TempDir::new().unwrap();
    let binary = script(
        &dir,
        &format!(
            "echo \"$@\" >> {}/starts; echo 'bind: address already in use'; exit 1",
            dir.path().display()
        ),
    );
    let error = Server::start(binary, &[]).unwrap_err();
    assert!(matches!(error, Error::Exited { .. }), "{error}");
    let starts = fs::read_to_string(dir.path().join("starts")).unwrap();
    let mut lines: Vec<&str> = starts.lines().collect();
    assert_eq!(lines.len(), super::server::PORT_TRIES);
    lines.sort_unstable();
    lines.dedup();
    assert_eq!(
        lines.len(),
        super::server::PORT_TRIES,
        "each start has ports of its own"
    );
}

#[test]
fn http_responses_are_parsed_and_malformed_ones_rejected() {
    let respond = |bytes: &'static [u8]| {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let server = std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            let mut request = [0; 512];
            let read = stream.read(&mut request).unwrap();
            assert!(request[..read].starts_with(b"GET /health HTTP/1.0\r\n"));
            stream.write_all(bytes).unwrap();
        });
        let reply = get(&address, "/health");
        server.join().unwrap();
        reply
    };
    let (status, body) =
        respond(b"HTTP/1.1 503 Service Unavailable\r\nA: b\r\n\r\nno\r\n").unwrap();
    assert_eq!((status, body.as_str()), (503, "no\r\n"));
    assert!(matches!(
        respond(b"SSH-2.0-x\r\n\r\n"),
        Err(Error::Http { .. })
    ));
}

#[test]
fn output_captures_both_streams_and_enforces_the_deadline() {
    let mut command = Command::new("sh");
    // More than a pipe holds, on both streams.
    let result = output(
        command.args([
            "-c",
            "head -c 300000 /dev/zero; head -c 300000 /dev/zero >&2; exit 3",
        ]),
        Duration::from_secs(30),
    )
    .unwrap();
    assert_eq!(result.status.code(), Some(3));
    assert_eq!(
        (result.stdout.len(), result.stderr.len()),
        (300_000, 300_000)
    );

    let mut command = Command::new("sh");
    command.args(["-c", "echo begun; exec sleep 600"]);
    let printed = LIMITS.into_iter().find_map(|limit| {
        let error = output(&mut command, limit);
        let Err(Error::Deadline { output, .. }) = error else {
            panic!("{error:?}")
        };
        (!output.is_empty()).then_some(output)
    });
    assert_eq!(printed.unwrap(), "begun\n");
}

#[test]
fn a_missing_tool_error_has_the_install_hint() {
    assert!(tool("sh", "install a shell").is_ok());
    let error = tool("no-such-tool", "install the moon").unwrap_err();
    assert_eq!(
        error.to_string(),
        "`no-such-tool` is not installed: install the moon"
    );
}

#[test]
fn a_command_that_times_out_is_killed_with_its_children() {
    let child = LIMITS.into_iter().find_map(|limit| {
        let mut shell = Command::new("sh");
        match output(shell.args(["-c", "sleep 1000 & echo $!; wait"]), limit) {
            Err(Error::Deadline { output, .. }) => output.trim().parse::<u32>().ok(),
            other => panic!("{other:?}"),
        }
    });
    // A zombie has no executable either.
    wait_until(|| fs::read_link(format!("/proc/{}/exe", child.unwrap())).is_err());
}

#[test]
#[should_panic(expected = "exited before it was ready")]
fn waiting_for_a_line_fails_when_the_process_exits() {
    let dir = TempDir::new().unwrap();
    Process::start(&mut Command::new("false"), dir.path().join("log")).wait_for_line(&["ready"]);
}

#[test]
fn a_terminated_test_prints_its_logs_and_leaves_no_process() {
    const INSIDE: &str = "PINTLE_TEST_TERMINATED";
    if std::env::var_os(INSIDE).is_some() {
        let dir = TempDir::new().unwrap();
        let server = script(&dir, "echo server $$; kill $PPID; exec sleep 1000");
        let _server = Process::start(&mut Command::new(server), dir.path().join("log"));
        wait_until(|| false);
    }
    let mut test = Command::new(std::env::current_exe().unwrap());
    test.args(["a_terminated_test_prints", "--nocapture"]);
    let done = output(test.env(INSIDE, "1").env("NEXTEST", "1"), DEADLINE).unwrap();
    let printed = String::from_utf8(done.stderr).unwrap();
    assert!(printed.contains("the test was terminated"), "{printed}");
    let pid = printed
        .lines()
        .find_map(|line| line.strip_prefix("server "));
    assert!(!process_runs(pid.unwrap().parse().unwrap()));
}
