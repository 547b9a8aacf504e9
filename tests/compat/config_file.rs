//! Forms of YAML in `--config-file`: both servers read the same value from each.

#![allow(clippy::unwrap_used, reason = "helpers fail a test by panicking")]

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use crate::pair::Servers;

/// Each sets `heartbeat-interval` to 1000, which is too long for the default election timeout. The server exits with an
/// error that includes the value.
const FORMS: [&str; 21] = [
    "$: 1000\npre-vote: yes\nenable-pprof: N\nclient-transport-security: {auto-tls: off}",
    "$: 1\n$: 1000",
    "$: 1e+03",
    "$: 1000.0",
    "$: 1_000",
    "$: 1_000.0",
    "$: 01750",
    "$: 0x3_e8",
    "$: +1000",
    "$:\t1000\r\nlog-outputs: [\r\nstderr\r\n]\r\n",
    "$: 1000\n---\n",
    "---\n$: 1000\n...\n---\n$: 1\n",
    "$: 1000\n---\n[",
    "\u{feff}$: 1000",
    "$: 1000\nHEARTBEAT-INTERVAL: 1",
    "$: 1000\n5: a\nother: !tag b",
    "a: &a\n  $: 1000\n<<: *a",
    "a: &a {$: 1}\n<<: *a\n$: 1000",
    "a: &a {$: 1000}\n$: 1\n<<: *a",
    "a: &a {$: 1000}\nb: &b {$: 1}\n<<: [*a, *b]",
    "a: &a {$: 1000}\nb: &b {<<: *a}\n<<: *b",
];

/// Files that are rejected for their form.
const REJECTED: [&str; 5] = [
    "$: '1000'",
    "$: 1000.5",
    "$: .inf",
    "$: 1000\npre-vote: 'true'",
    "$: 1000\n<<: 5",
];

/// Whether the server has read the interval, or else what it has written.
fn read(binary: &Path, content: &[u8]) -> Result<(), String> {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("etcd.yaml"), content).unwrap();
    let mut command = Command::new(binary);
    command
        .arg("--config-file=etcd.yaml")
        .current_dir(dir.path());
    let output = harness::output(&mut command, Duration::from_secs(60)).unwrap();
    let log = String::from_utf8_lossy(&output.stderr).into_owned();
    log.contains("--heartbeat-interval[1000ms]")
        .then_some(())
        .ok_or(log)
}

#[test]
fn the_same_forms_of_yaml_are_read() {
    let servers = Servers::find().unwrap();
    let file = |form: &str| form.replace('$', "heartbeat-interval");
    let utf16: Vec<u8> = file("\u{feff}$: 1000")
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect();
    for binary in [&servers.b, &servers.a] {
        for form in FORMS {
            assert_eq!(
                read(binary, file(form).as_bytes()),
                Ok(()),
                "{binary:?}: {form:?}"
            );
        }
        assert_eq!(read(binary, &utf16), Ok(()), "{binary:?}: UTF-16");
        for form in REJECTED {
            let log = read(binary, file(form).as_bytes()).expect_err(form);
            assert!(log.contains("JSON"), "{binary:?}: {form:?}: {log}");
        }
    }
}
