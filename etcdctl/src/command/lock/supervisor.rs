//! The process between `etcdctl lock` and its job, which ends the job if etcdctl is killed.
//!
//! ```text
//! etcdctl ◀── reports, on a socket ── supervisor ──▶ job ──▶ descendants
//! ```
//!
//! The supervisor is this program, executed again. It adopts the job's orphans, so all descendants stay below it, and
//! terminates them when the socket closes. The job keeps etcdctl's process group and terminal. The supervisor leaves
//! both, so that it survives a SIGKILL for the whole group.

use std::ffi::{OsStr, OsString};
use std::io;
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::net;
use std::time::Duration;

use rustix::process::{WaitOptions, getpid, set_child_subreaper, setsid, wait};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader, Lines};
use tokio::net::UnixStream;
use tokio::process::Child;
use tokio::signal::unix::{SignalKind, signal};

use super::relay::Relay;
use crate::child;
use crate::command::process_tree::ProcessTree;
use crate::exit::{self, Failure};

/// The first argument of a supervisor. The grace period in milliseconds and the job's command line follow.
pub(crate) const ARGUMENT: &str = "--supervise-job";

/// What has become of the job; one line of JSON.
#[derive(Deserialize, Serialize)]
pub(super) enum Report {
    NotStarted { cause: String },
    Started { pid: u32 },
    Exited { wait_status: i32 },
}

/// etcdctl's handle of a supervisor. Dropping it terminates the job.
pub(super) struct Supervisor {
    pub(super) process: Child,
    reports: Lines<BufReader<UnixStream>>,
}

impl Supervisor {
    /// Starts a supervisor, which starts `command`.
    pub(super) fn start(
        command: &[Vec<u8>],
        variables: &[(&str, OsString)],
        grace: Duration,
    ) -> io::Result<Self> {
        let (ours, theirs) = UnixStream::pair()?;
        // This path also works if the binary was replaced during the wait for the lock.
        let process = tokio::process::Command::new("/proc/self/exe")
            .arg0("etcdctl")
            .args([ARGUMENT, &grace.as_millis().to_string()])
            .args(command.iter().map(|word| OsStr::from_bytes(word)))
            .envs(variables.iter().cloned())
            .stdin(OwnedFd::from(theirs.into_std()?))
            .spawn()?;
        let reports = BufReader::new(ours).lines();
        Ok(Self { process, reports })
    }

    /// The next report, or `None` if the supervisor has died. Cancel safe.
    pub(super) async fn report(&mut self) -> Option<Report> {
        let line = self.reports.next_line().await.ok()??;
        serde_json::from_str(&line).ok()
    }
}

/// Runs as the supervisor, with the arguments after [`ARGUMENT`].
pub(crate) fn run(arguments: &[OsString]) -> io::Result<()> {
    let [grace, program, arguments @ ..] = arguments else {
        return Err(io::ErrorKind::InvalidInput.into());
    };
    let grace = grace.to_string_lossy().parse().map_err(io::Error::other)?;
    rustix::thread::set_name(c"lock-supervisor")?;
    set_child_subreaper(Some(getpid()))?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    runtime.block_on(async {
        // An init system signals every process of a service, and this one must outlast the job.
        let _unread = Relay::new()?;
        let outcome = supervise(program, arguments).await;
        let grace = Duration::from_millis(grace);
        ProcessTree::of_own_children().terminate(grace).await;
        outcome
    })
}

/// The error to exit with if supervision itself fails.
pub(crate) fn failure(why: io::Error) -> Failure {
    Failure::new(exit::ERROR, format!("failed to supervise the job: {why}"))
}

/// Starts the job, and reaps children until etcdctl is gone.
async fn supervise(program: &OsStr, arguments: &[OsString]) -> io::Result<()> {
    let socket = net::UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
    socket.set_nonblocking(true)?;
    let mut socket = UnixStream::from_std(socket)?;
    let mut exits = signal(SignalKind::child())?;
    let pid = match sys::process::spawn_dependent(program, arguments) {
        Ok(job) => job.id(),
        Err(why) => {
            let cause = child::not_started(&[program.as_bytes().to_vec()], why).to_string();
            send(&mut socket, Report::NotStarted { cause }).await;
            return Ok(());
        }
    };
    setsid()?;
    send(&mut socket, Report::Started { pid }).await;
    loop {
        tokio::select! {
            _ = socket.read_u8() => return Ok(()),
            _ = exits.recv() => {}
        }
        while let Ok(Some((child, status))) = wait(WaitOptions::NOHANG) {
            if child.as_raw_nonzero().get().cast_unsigned() == pid {
                let wait_status = status.as_raw();
                send(&mut socket, Report::Exited { wait_status }).await;
            }
        }
    }
}

async fn send(socket: &mut UnixStream, report: Report) {
    let line = format!("{}\n", serde_json::json!(report));
    // If etcdctl is gone, the next read notices it.
    let _ = socket.write_all(line.as_bytes()).await;
}
