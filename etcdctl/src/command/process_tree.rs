//! Terminates a job together with its descendants.
//!
//! The job stays in etcdctl's process group, so that it keeps the terminal and receives Ctrl-C. Its descendants are
//! therefore found in `/proc`; one whose parent has exited earlier, such as a daemon, is not among them.

use std::collections::HashMap;
use std::fs;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use tokio::process::Child;
use tokio::time::{Instant, sleep};

/// How often terminated processes are checked for having exited.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Processes by ID, each with its start time, which exposes a reused ID. Without `/proc` there is none.
pub(super) struct ProcessTree(HashMap<i32, Option<u64>>);

impl ProcessTree {
    pub(super) fn of(job: &Child) -> Self {
        let pid = job.id().and_then(|pid| i32::try_from(pid).ok());
        Self(pid.map(|pid| (pid, started(pid))).into_iter().collect())
    }

    /// Sends SIGTERM to all processes, and SIGKILL to those that are left after `grace`.
    pub(super) async fn terminate(mut self, grace: Duration) {
        let deadline = Instant::now() + grace;
        self.freeze();
        self.signal(Signal::TERM);
        self.signal(Signal::CONT);
        while !self.0.is_empty() && Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
            self.forget_exited();
        }
        self.freeze();
        self.signal(Signal::KILL);
    }

    /// Stops all processes and adds their descendants, so that none escapes by forking.
    fn freeze(&mut self) {
        self.forget_exited();
        let mut known = 0;
        while known < self.0.len() {
            known = self.0.len();
            self.signal(Signal::STOP);
            let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
            for pid in entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()) {
                if let Some(stat) = Stat::read(pid)
                    && self.0.contains_key(&stat.parent)
                {
                    self.0.insert(pid, Some(stat.started));
                }
            }
        }
    }

    fn forget_exited(&mut self) {
        self.0.retain(|pid, at| started(*pid) == *at);
    }

    fn signal(&self, signal: Signal) {
        for pid in self.0.keys().copied().filter_map(Pid::from_raw) {
            // It may have exited, or belong to another user.
            let _ = kill_process(pid, signal);
        }
    }
}

/// Fields of `/proc/<pid>/stat`.
struct Stat {
    parent: i32,
    started: u64,
}

impl Stat {
    /// `None` for a process that has exited.
    fn read(pid: i32) -> Option<Self> {
        let bytes = fs::read(format!("/proc/{pid}/stat")).ok()?;
        let text = String::from_utf8_lossy(&bytes);
        // The command's name may contain anything. The fields after it begin with the third.
        let fields: Vec<&str> = text.rsplit_once(") ")?.1.split(' ').collect();
        let (state, threads) = (*fields.first()?, *fields.get(17)?);
        if state == "Z" && threads == "1" {
            return None;
        }
        Some(Self {
            parent: fields.get(1)?.parse().ok()?,
            started: fields.get(19)?.parse().ok()?,
        })
    }
}

fn started(pid: i32) -> Option<u64> {
    Stat::read(pid).map(|stat| stat.started)
}
