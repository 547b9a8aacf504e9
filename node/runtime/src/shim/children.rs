//! Child processes of the shim: spawning them into a PID namespace, and reaping them.

use std::cell::{Cell, RefCell};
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
    /// The executable to spawn: this binary.
    program: Program,
    /// This process's PID namespace.
    own: File,
    waiting: RefCell<HashMap<i32, oneshot::Sender<i32>>>,
    /// The number of [`ExpectedOrphan`]s.
    expected: Cell<usize>,
    /// The exit codes of the untracked children that were reaped while there was one.
    untracked: RefCell<HashMap<i32, i32>>,
}

/// While it exists, a child can be tracked after its exit. An OCI runtime reports a PID only once the process runs.
#[derive(Debug)]
pub(super) struct ExpectedOrphan<'a>(&'a Children);

impl Drop for ExpectedOrphan<'_> {
    fn drop(&mut self) {
        self.0.expected.update(|count| count - 1);
        if self.0.expected.get() == 0 {
            self.0.untracked.take();
        }
    }
}

/// The PID namespace for a child.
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
    /// Receives its exit code.
    pub(super) ended: oneshot::Receiver<i32>,
}

impl Children {
    pub(super) fn new(program: Program) -> io::Result<Self> {
        Ok(Self {
            program,
            own: File::open("/proc/self/ns/pid")?,
            waiting: RefCell::default(),
            expected: Cell::new(0),
            untracked: RefCell::default(),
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

    /// Starts another program.
    pub(super) fn spawn_command(&self, command: &mut Command) -> io::Result<Child> {
        Ok(self.track(command.spawn()?.id().cast_signed()))
    }

    pub(super) fn expect_orphan(&self) -> ExpectedOrphan<'_> {
        self.expected.update(|count| count + 1);
        ExpectedOrphan(self)
    }

    /// Like [`Self::track`], for an [expected orphan](Self::expect_orphan), which may have been reaped.
    pub(super) fn adopt(&self, pid: i32) -> Child {
        let Some(code) = self.untracked.borrow_mut().remove(&pid) else {
            return self.track(pid);
        };
        let (sender, ended) = oneshot::channel();
        // The receiver is right here.
        let _ = sender.send(code);
        Child { pid, ended }
    }

    /// Waits for a child that has not been reaped, or for a grandchild whose parent will exit without reaping it.
    pub(super) fn track(&self, pid: i32) -> Child {
        let (sender, ended) = oneshot::channel();
        self.waiting.borrow_mut().insert(pid, sender);
        Child { pid, ended }
    }

    /// Reaps all exited children, including the containers' orphans.
    pub(super) fn reap(&self) {
        while let Ok(Some((pid, status))) = rustix::process::wait(WaitOptions::NOHANG) {
            let pid = pid.as_raw_nonzero().get();
            if let Some(waiting) = self.waiting.borrow_mut().remove(&pid) {
                // The waiter may have been dropped.
                let _ = waiting.send(code(status));
            } else if self.expected.get() > 0 {
                self.untracked.borrow_mut().insert(pid, code(status));
            }
        }
    }
}

/// The exit code, by the shell convention.
fn code(status: WaitStatus) -> i32 {
    let signal = status.terminating_signal().map(|signal| 128 + signal);
    status.exit_status().or(signal).unwrap_or(255)
}
