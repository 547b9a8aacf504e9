//! Runs a program that supplies registry credentials.

use std::io;
use std::process::{Output, Stdio};

use rustix::process::{Pid, Signal, kill_process_group};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::process::Command;

/// The most that is read of each output.
const MAX_OUTPUT: u64 = 1 << 20;

/// Kills a program and its children when dropped, unless it has exited.
struct ProcessGroup(Option<Pid>);

/// Runs a command to its end; dropping the future kills it. Its stderr is captured if the caller has piped it.
pub(super) async fn run(mut command: Command, input: &[u8]) -> io::Result<Output> {
    command
        .process_group(0)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped());
    let mut child = command.spawn()?;
    let mut group = ProcessGroup(child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?)));
    let mut stdin = child.stdin.take().expect("it is piped");
    // A program need not read its input.
    let _ = stdin.write_all(input).await;
    drop(stdin);
    let (stdout, stderr) = tokio::try_join!(read(child.stdout.take()), read(child.stderr.take()))?;
    let status = child.wait().await?;
    group.0 = None;
    Ok(Output {
        status,
        stdout,
        stderr,
    })
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        if let Some(leader) = self.0 {
            // The group may be gone.
            let _ = kill_process_group(leader, Signal::KILL);
        }
    }
}

async fn read(pipe: Option<impl AsyncRead + Unpin>) -> io::Result<Vec<u8>> {
    let mut output = Vec::new();
    if let Some(pipe) = pipe
        && pipe.take(MAX_OUTPUT).read_to_end(&mut output).await? as u64 == MAX_OUTPUT
    {
        return Err(io::Error::other("its output is too large"));
    }
    Ok(output)
}
