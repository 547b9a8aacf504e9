//! Runs a child process for `lock` (while the lock is held) and `watch` (once per event).

use std::ffi::{OsStr, OsString};
use std::io::Write;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::ExitStatusExt;
use std::process::{ExitStatus, Stdio};

use gocompat::quote::quote;
use tokio::process::Child;

use crate::env::Env;
use crate::exit::Failure;
use crate::io::ChildOutput;
use crate::session::Context;

/// Why a command does not start.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NotStarted {
    #[error("exec: no command")]
    NoCommand,
    #[error("exec: {}: executable file not found in $PATH", quote(.0))]
    NotFound(Vec<u8>),
    #[error("fork/exec {}: {}", String::from_utf8_lossy(.name), dial::os_error(.why))]
    Exec { name: Vec<u8>, why: std::io::Error },
}

/// Runs `command` to completion with extra environment variables. The inner error is a failure to start it.
pub(crate) fn run(
    context: &mut Context<'_>,
    command: &[Vec<u8>],
    variables: &[(&str, OsString)],
) -> Result<Result<ExitStatus, NotStarted>, Failure> {
    context.io.stdout.flush()?;
    let finished = context.runtime.block_on(async {
        let child = start(context.env, context.io.child_output, command, variables)?;
        let output = child.wait_with_output().await;
        output.map_err(|why| not_started(command, why))
    });
    match finished {
        Ok(output) => {
            context.io.stdout.write_all(&output.stdout)?;
            context.io.stderr.write_all(&output.stderr)?;
            Ok(Ok(output.status))
        }
        Err(why) => Ok(Err(why)),
    }
}

/// Starts `command` with these variables added to the environment, from within a runtime.
pub(crate) fn start(
    env: &Env,
    output: ChildOutput,
    command: &[Vec<u8>],
    variables: &[(&str, OsString)],
) -> Result<Child, NotStarted> {
    let [name, arguments @ ..] = command else {
        return Err(NotStarted::NoCommand);
    };
    let stream = || match output {
        ChildOutput::Inherit => Stdio::inherit(),
        ChildOutput::Copy => Stdio::piped(),
    };
    let mut child = tokio::process::Command::new(OsStr::from_bytes(name));
    child
        .args(arguments.iter().map(|word| OsStr::from_bytes(word)))
        .env_clear()
        .envs(env.iter())
        .envs(variables.iter().map(|(name, value)| (name, value)))
        .stdin(Stdio::null())
        .stdout(stream())
        .stderr(stream());
    child.spawn().map_err(|why| not_started(command, why))
}

/// Classifies a failure to start `command` as Go does.
pub(crate) fn not_started(command: &[Vec<u8>], why: std::io::Error) -> NotStarted {
    let name = command.first().cloned().unwrap_or_default();
    match name.contains(&b'/') {
        true => NotStarted::Exec { name, why },
        false => NotStarted::NotFound(name),
    }
}

/// Describes an unsuccessful exit status as Go does.
pub(crate) fn failed(status: ExitStatus) -> Option<String> {
    match (status.success(), status.code(), status.signal()) {
        (true, ..) => None,
        (_, Some(code), _) => Some(format!("exit status {code}")),
        (_, None, Some(9)) => Some("signal: killed".to_owned()),
        (_, None, Some(15)) => Some("signal: terminated".to_owned()),
        (_, None, signal) => Some(format!("signal: {}", signal.unwrap_or_default())),
    }
}
