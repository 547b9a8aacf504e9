//! Child processes of the shim: spawning them into a PID namespace, and reaping them.

use std::cell::RefCell;
use std::collections::HashMap;
use std::fs::File;
use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::process::{Command, Stdio};

use rustix::process::{WaitOptions, WaitStatus};
use rustix::thread::{LinkNameSpaceType, UnshareFlags, move_into_link_name_space};
use tokio::sync::oneshot;

use super::ROLE;
use crate::init::seal::Program;

/// The children of this process. No other code may `wait` for them.
#[derive(Debug)]
pub(super) struct Children {
    /// What is started: this binary.
    program: Program,
    /// This process's own namespace of processes.
    own: File,
    waiting: RefCell<HashMap<i32, oneshot::Sender<i32>>>,
}

/// The namespace of processes that a child comes into.
#[derive(Clone, Copy, Debug)]
pub(super) enum PidTarget<'a> {
    Host,
    New,
    Existing(BorrowedFd<'a>),
}

/// A process that has been started.
#[derive(Debug)]
pub(super) struct Child {
    pub(super) pid: i32,
    /// Its exit code, once it has ended.
    pub(super) ended: oneshot::Receiver<i32>,
}

impl Children {
    pub(super) fn new(program: Program) -> io::Result<Self> {
        Ok(Self {
            program,
            own: File::open("/proc/self/ns/pid")?,
            waiting: RefCell::default(),
        })
    }

    /// Starts this binary in one of its hidden roles, in the host's PID namespace or as process 1 of a new one.
    pub(super) fn spawn(
        &self,
        role: &str,
        input: OwnedFd,
        has_own_namespace: bool,
    ) -> io::Result<Child> {
        let program = self.program.sealed()?;
        if has_own_namespace {
            sys::process::unshare(UnshareFlags::NEWPID)?;
        }
        let child = Command::new(&program.path)
            .args([ROLE, role])
            .current_dir("/")
            .stdin(Stdio::from(input))
            .stdout(Stdio::null())
            .spawn();
        move_into_link_name_space(self.own.as_fd(), Some(LinkNameSpaceType::ProcessID))?;
        Ok(self.track(child?.id().cast_signed()))
    }

    /// Waits for a child that has not been reaped, or for a grandchild whose parent will exit without reaping it.
    pub(super) fn track(&self, pid: i32) -> Child {
        let (sender, ended) = oneshot::channel();
        self.waiting.borrow_mut().insert(pid, sender);
        Child { pid, ended }
    }

    /// Takes note of all that have ended; orphans of containers are among them.
    pub(super) fn reap(&self) {
        while let Ok(Some((pid, status))) = rustix::process::wait(WaitOptions::NOHANG) {
            let pid = pid.as_raw_nonzero().get();
            if let Some(waiting) = self.waiting.borrow_mut().remove(&pid) {
                // Whoever asked may have gone.
                let _ = waiting.send(code(status));
            }
        }
    }
}

/// The exit code, by the shell convention.
fn code(status: WaitStatus) -> i32 {
    let signal = status.terminating_signal().map(|signal| 128 + signal);
    status.exit_status().or(signal).unwrap_or(255)
}
