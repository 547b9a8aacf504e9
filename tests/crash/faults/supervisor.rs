//! What a shell or systemd hands the server: a limit on open files, a socket for readiness.

use std::fs;
use std::net::TcpStream;
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::process::Command;

use harness::DEADLINE;

use crate::wrapped::Wrapped;

#[test]
fn the_soft_limit_is_raised_and_reaching_the_hard_one_is_logged_and_passes() {
    let dir = tempfile::tempdir().unwrap();
    let mut prlimit = Command::new(harness::tool("prlimit", "install util-linux").unwrap());
    prlimit.arg("--nofile=64:200");
    let (data, log) = (dir.path().join("data"), dir.path().join("log"));
    let server = Wrapped::start(&mut prlimit, &data, &log, &[]);
    let limits = fs::read_to_string(format!("/proc/{}/limits", server.pid())).unwrap();
    let line = limits.lines().find(|line| line.contains("open files"));
    let words: Vec<&str> = line.unwrap().split_whitespace().collect();
    assert_eq!(words[3..5], ["200", "200"]);

    // 150 descriptors are reserved for the store itself.
    let connect = |_| TcpStream::connect(&server.endpoint).unwrap();
    let idle: Vec<TcpStream> = (0..60).map(connect).collect();
    assert_eq!(server.await_line("limit on open files")["level"], "warn");
    drop(idle);
    assert_eq!(harness::get(&server.endpoint, "/version").unwrap().0, 200);
}

#[test]
fn readiness_is_sent_to_a_path_or_an_abstract_socket() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("notify").display().to_string();
    for (name, address) in [
        (path.clone(), SocketAddr::from_pathname(&path)),
        (format!("@{path}"), SocketAddr::from_abstract_name(&path)),
    ] {
        let socket = UnixDatagram::bind_addr(&address.unwrap()).unwrap();
        socket.set_read_timeout(Some(DEADLINE)).unwrap();
        let mut env = Command::new("env");
        env.arg(format!("NOTIFY_SOCKET={name}"));
        let (data, log) = (dir.path().join("data"), dir.path().join("log"));
        let _server = Wrapped::start(&mut env, &data, &log, &[]);
        let mut message = [0; 64];
        let len = harness::uninterrupted(|| socket.recv(&mut message)).unwrap();
        assert_eq!(message[..len].trim_ascii(), b"READY=1", "{name}");
    }
}
