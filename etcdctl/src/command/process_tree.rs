//! Terminates a job together with its descendants.
//!
//! The job stays in etcdctl's process group, so that it keeps the terminal and receives Ctrl-C. Its descendants are
//! therefore found in `/proc`. One whose parent has exited is found only if a subreaper has adopted it.

use std::collections::HashMap;
use std::fs;
use std::time::Duration;

use procfs::FromRead as _;
use procfs::process::Stat;
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::Child;
use tokio::time::{sleep, timeout};

/// How often terminated processes are checked for having exited.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Some processes, and the means to find their descendants.
#[derive(Default)]
pub(super) struct ProcessTree {
    /// Processes by ID, each with its start time, which exposes a reused ID. Without `/proc` there is none.
    members: HashMap<i32, Option<u64>>,
    /// The subreapers whose children are members. They are not members themselves.
    reapers: Vec<i32>,
    /// The start time and ID after which their children count: a shell that executes etcdctl leaves it its own.
    after: (u64, i32),
}

impl ProcessTree {
    /// Whether `/proc` shows this PID namespace.
    pub(super) fn is_visible() -> bool {
        fs::read_link("/proc/self").is_ok_and(|link| link.as_os_str() == &*own_pid().to_string())
    }

    pub(super) fn of(job: &Child) -> Self {
        job.id().map(Self::of_pid).unwrap_or_default()
    }

    pub(super) fn of_pid(pid: u32) -> Self {
        let pid = pid.cast_signed();
        Self {
            members: HashMap::from([(pid, started(pid))]),
            ..Self::default()
        }
    }

    pub(super) fn of_own_children() -> Self {
        Self {
            reapers: vec![own_pid()],
            ..Self::default()
        }
    }

    /// The descendants of a subreaper, also once it has died and this process has adopted them.
    pub(super) fn below(reaper: &Child) -> Self {
        let Some(pid) = reaper.id().map(u32::cast_signed) else {
            return Self::default();
        };
        Self {
            members: HashMap::new(),
            reapers: vec![own_pid(), pid],
            after: (started(pid).unwrap_or(u64::MAX), pid),
        }
    }

    /// Sends SIGTERM to all processes, and SIGKILL to those that are left after `grace`. Cancel safe.
    pub(super) async fn terminate(&mut self, grace: Duration) {
        self.freeze();
        self.signal(Signal::TERM);
        self.signal(Signal::CONT);
        let _ = timeout(grace, self.exited()).await;
        self.freeze();
        self.signal(Signal::KILL);
    }

    /// Waits until no process is left.
    pub(super) async fn exited(&mut self) {
        while !self.members.is_empty() || self.add_children() {
            sleep(POLL_INTERVAL).await;
            self.forget_exited();
        }
    }

    /// The IDs of the known processes.
    pub(super) fn pids(&self) -> Vec<i32> {
        self.members.keys().copied().collect()
    }

    /// Signals the known processes, without searching for descendants.
    pub(super) fn signal(&mut self, signal: Signal) {
        self.forget_exited();
        for pid in self.members.keys().copied().filter_map(Pid::from_raw) {
            // It may have exited, or belong to another user.
            let _ = kill_process(pid, signal);
        }
    }

    /// Whether the known processes are in the process group of this one.
    pub(super) fn is_in_own_group(&self) -> bool {
        let group = |pid| running(pid).map(|stat| stat.pgrp);
        self.members
            .keys()
            .all(|pid| group(*pid) == group(own_pid()))
    }

    /// Stops all processes and adds their descendants, so that none escapes by forking.
    fn freeze(&mut self) {
        self.signal(Signal::STOP);
        while self.add_children() {
            self.signal(Signal::STOP);
        }
    }

    /// Returns whether there were new ones.
    fn add_children(&mut self) -> bool {
        // The ID of a reaper that has died may be reused.
        let is_own_child = |pid| running(pid).is_some_and(|stat| stat.ppid == own_pid());
        self.reapers
            .retain(|pid| *pid == own_pid() || is_own_child(*pid));
        let known = self.members.len();
        let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
        for pid in entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()) {
            let Some(stat) = running(pid) else {
                continue;
            };
            let is_older = stat.ppid == own_pid() && (stat.starttime, pid) <= self.after;
            let is_adopted = self.reapers.contains(&stat.ppid) && !is_older;
            if is_adopted || self.members.contains_key(&stat.ppid) {
                self.members.insert(pid, Some(stat.starttime));
            }
        }
        self.members.len() > known
    }

    fn forget_exited(&mut self) {
        self.members.retain(|pid, at| started(*pid) == *at);
    }
}

/// `None` for a process that has exited. A zombie with other threads has not.
fn running(pid: i32) -> Option<Stat> {
    let stat = Stat::from_file(format!("/proc/{pid}/stat")).ok()?;
    (stat.state != 'Z' || stat.num_threads != 1).then_some(stat)
}

fn own_pid() -> i32 {
    std::process::id().cast_signed()
}

fn started(pid: i32) -> Option<u64> {
    running(pid).map(|stat| stat.starttime)
}
