//! The launcher: a small process from which all shims of a server are forked, so that they share its relocated pages
//! (docs/adr/0028). It learns nothing about any pod, and exits with the server.
//!
//! ```text
//! server    becomes a subreaper, () with a shim's stdin and stderr ─▶              is the shim's parent
//! launcher                                  forks twice; the middle process exits, Done ─▶
//! shim                                                                             its PID ─▶ on its stdin
//! ```

use std::fs::File;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::fs::FileExt as _;

use rustix::process::{Pid, WaitOptions};

use crate::message::Done;

/// The argument that selects this role.
pub(crate) const NAME: &str = "launcher";

/// Serves the requests on stdin. Each shim returns from here too, when its pod has ended.
pub(super) fn run() -> io::Result<()> {
    while let Some(((), streams)) = ipc::receive::<()>(io::stdin())? {
        let forked = match sys::process::fork() {
            Ok(None) if sys::process::fork()?.is_some() => return Ok(()),
            Ok(None) => return become_shim(streams),
            Ok(Some(middle)) => wait(middle),
            Err(error) => Err(error),
        };
        drop(streams);
        let done: Done = forked.map_err(|error| format!("failed to fork a shim: {error}"));
        ipc::send(io::stdin(), &done, &[])?;
    }
    Ok(())
}

fn wait(middle: Pid) -> io::Result<()> {
    let status = rustix::process::waitpid(Some(middle), WaitOptions::empty())?;
    match status.and_then(|(_, status)| status.exit_status()) {
        Some(0) => Ok(()),
        _ => Err(io::Error::other("the second fork failed")),
    }
}

fn become_shim(streams: Vec<OwnedFd>) -> io::Result<()> {
    let [socket, log] = <[OwnedFd; 2]>::try_from(streams).or(Err(io::ErrorKind::InvalidInput))?;
    rustix::stdio::dup2_stdin(socket)?;
    rustix::stdio::dup2_stderr(log)?;
    // Best effort: only `ps` shows the difference.
    let _ = replace_last_argument("pod");
    let pid = rustix::process::getpid().as_raw_nonzero().get();
    ipc::send(io::stdin(), &pid, &[])?;
    super::pod::run()
}

/// Overwrites [`NAME`] in this process's command line with a shorter word.
fn replace_last_argument(word: &str) -> io::Result<()> {
    let stat = procfs::process::Process::myself().and_then(|own| own.stat());
    let end = stat.map_err(io::Error::other)?.arg_end;
    let start = end.and_then(|end| end.checked_sub(NAME.len() as u64 + 1));
    let start = start.ok_or(io::ErrorKind::InvalidData)?;
    let memory = File::options()
        .read(true)
        .write(true)
        .open("/proc/self/mem")?;
    let mut argument = [0; NAME.len()];
    memory.read_exact_at(&mut argument, start)?;
    if argument != NAME.as_bytes() {
        return Err(io::ErrorKind::InvalidData.into());
    }
    argument.fill(0);
    argument[..word.len()].copy_from_slice(word.as_bytes());
    memory.write_all_at(&argument, start)
}
