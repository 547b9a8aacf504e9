//! Runs short-lived commands.

use std::path::Path;
use std::process::{Command, Output};

use harness::{DEADLINE, output, peers};

/// Runs a command with these arguments, and nothing in its environment.
pub(crate) fn run(program: &Path, arguments: &[&str]) -> Output {
    let mut command = Command::new(program);
    command.env_clear().args(arguments);
    output(&mut command, DEADLINE).unwrap()
}

/// Whether a command succeeded, and its stdout and stderr.
pub(crate) fn capture(program: &Path, arguments: &[&str]) -> (bool, String) {
    let output = run(program, arguments);
    let text = [output.stdout, output.stderr].concat();
    let text = String::from_utf8_lossy(&text).into_owned();
    (output.status.success(), text)
}

/// [`capture`] for the real `etcdctl`, with timeouts for a busy machine unless the arguments set one.
pub(crate) fn etcdctl(arguments: &[&str]) -> (bool, String) {
    let mut all = Vec::new();
    if !arguments.iter().any(|word| word.contains("-timeout")) {
        all.extend(["--dial-timeout=30s", "--command-timeout=30s"]);
    }
    all.extend_from_slice(arguments);
    capture(&peers::etcdctl().unwrap(), &all)
}
