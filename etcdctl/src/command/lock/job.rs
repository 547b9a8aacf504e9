//! Runs the job of `lock` under a supervisor, and returns only when the lock may be released.
//!
//! A job that is stopped takes all its descendants along. One that exits by itself may leave some behind, as a script
//! does that restarts a daemon.

use std::ffi::OsString;
use std::io::Write as _;
use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitStatus;
use std::time::Duration;

use rustix::process::{getpid, set_child_subreaper};
use tokio::time::timeout;

use super::relay::Relay;
use super::supervisor::{Report, Supervisor, failure};
use crate::command::holder::Holder;
use crate::command::process_tree::ProcessTree;
use crate::exit::{self, Failure};
use crate::io::Io;

/// Runs `command` until it has ended or the lock is lost.
pub(super) async fn run(
    io: &mut Io,
    holder: &mut Holder,
    command: &[Vec<u8>],
    variables: &[(&str, OsString)],
) -> Result<ExitStatus, Failure> {
    let relay = Relay::new().map_err(failure)?;
    if holder.signals.has_received().await {
        return Err(Failure::new(exit::ERROR, "context canceled"));
    }
    // If the supervisor is killed, its children fall to this process.
    set_child_subreaper(Some(getpid())).map_err(|why| failure(why.into()))?;
    let supervisor = Supervisor::start(command, variables, holder.grace).map_err(failure)?;
    let mut job = Job {
        processes: ProcessTree::below(&supervisor.process),
        supervisor,
        relay,
    };
    let ttl = holder.ttl;
    let loss = tokio::select! {
        biased;
        loss = holder.lost() => loss,
        status = job.finish(ttl, io) => return status,
    };
    let failure = holder.report(io, &loss);
    job.processes.terminate(holder.grace).await;
    // A process that may not be signalled must not keep this one from exiting.
    let _ = timeout(holder.grace, job.processes.exited()).await;
    Err(failure)
}

struct Job {
    supervisor: Supervisor,
    /// The job's process and its descendants.
    processes: ProcessTree,
    relay: Relay,
}

impl Job {
    /// Waits for the job. If it was stopped, its descendants have `grace` to follow.
    async fn finish(&mut self, grace: Duration, io: &mut Io) -> Result<ExitStatus, Failure> {
        let mut report = self.supervisor.report().await;
        if let Some(Report::Started { pid }) = report {
            report = self.relay_signals(pid).await;
        }
        let (status, is_stopped) = match report {
            Some(Report::NotStarted { cause }) => return Err(Failure::new(exit::ERROR, cause)),
            Some(Report::Exited { wait_status }) => {
                let status = ExitStatus::from_raw(wait_status);
                (Ok(status), status.signal().is_some())
            }
            _ => (self.supervisor.process.wait().await, true),
        };
        if is_stopped || self.relay.is_stopping {
            self.processes.terminate(grace).await;
            if timeout(grace, self.processes.exited()).await.is_err() {
                let pids = self.processes.pids();
                // The wait is the same without the message.
                let _ = writeln!(
                    io.stderr,
                    "failed to end the job's processes {pids:?}; the lock is held until they exit"
                );
                self.processes.exited().await;
            }
        }
        // It would end the job's daemons when its socket closes. It may be dead already.
        let _ = self.supervisor.process.kill().await;
        status.map_err(failure)
    }

    /// Passes signals on to the process `pid` until the supervisor's next report.
    async fn relay_signals(&mut self, pid: u32) -> Option<Report> {
        let mut job = ProcessTree::of_pid(pid);
        loop {
            tokio::select! {
                () = self.relay.received() => self.relay.pass_on(&mut job),
                report = self.supervisor.report() => {
                    // The job may have been quicker to act on a Ctrl-C.
                    self.relay.pass_on(&mut job);
                    return report;
                }
            }
        }
    }
}
