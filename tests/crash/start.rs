//! Starts that are expected to fail, with their exit code and output.

use std::path::Path;
use std::process::Command;

use harness::DEADLINE;
use serde_json::Value;

/// The result of a failed start.
#[derive(Debug)]
pub(crate) struct FailedStart {
    /// The exit code; none after a signal.
    pub(crate) code: Option<i32>,
    /// The output lines.
    pub(crate) lines: Vec<String>,
}

impl FailedStart {
    /// The error of the one fatal line.
    ///
    /// # Panics
    /// Unless it exited with code 1 and exactly one fatal line, and all lines are JSON.
    pub(crate) fn error(&self) -> String {
        assert_eq!(self.code, Some(1), "{self:#?}");
        let parse = |line: &String| -> Value {
            serde_json::from_str(line).unwrap_or_else(|_| panic!("no JSON: {line}"))
        };
        let mut fatal: Vec<Value> = self.lines.iter().map(parse).collect();
        fatal.retain(|line| line["level"] == "fatal");
        assert_eq!(fatal.len(), 1, "{self:#?}");
        let (message, error) = (&fatal[0]["msg"], &fatal[0]["error"]);
        format!("{}: {}", message.as_str().unwrap(), error.as_str().unwrap())
    }
}

/// Starts our server with these flags and waits for it to exit.
///
/// # Panics
/// If it does not exit.
pub(crate) fn failed_start(flags: &[&str]) -> FailedStart {
    failed_start_of(Command::new(harness::binary("etcd").unwrap()).args(flags))
}

/// Runs a command that starts the server, and waits for it to exit.
pub(crate) fn failed_start_of(command: &mut Command) -> FailedStart {
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("ETCD_") {
            command.env_remove(name);
        }
    }
    let output = harness::output(command, DEADLINE).unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    FailedStart {
        code: output.status.code(),
        lines: text.lines().map(str::to_owned).collect(),
    }
}

/// Flags that start a member on `data` with ports of the kernel's choice.
pub(crate) fn flags(data: &Path) -> Vec<String> {
    vec![
        format!("--data-dir={}", data.display()),
        "--name=m1".into(),
        "--listen-client-urls=http://127.0.0.1:0".into(),
        "--advertise-client-urls=http://127.0.0.1:2379".into(),
        "--listen-peer-urls=http://127.0.0.1:0".into(),
        "--initial-advertise-peer-urls=http://127.0.0.1:2380".into(),
        "--initial-cluster=m1=http://127.0.0.1:2380".into(),
    ]
}

/// Starts our server on `data` and waits for it to exit.
pub(crate) fn failed_start_on(data: &Path) -> FailedStart {
    let flags = flags(data);
    failed_start(&flags.iter().map(String::as_str).collect::<Vec<_>>())
}
