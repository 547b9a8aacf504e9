//! A server's child process: spawns it, waits for the ready line in its log, and signals it by PID.

use std::fs::{self, File};
use std::io::{Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use rustix::process::{Pid, kill_process};

use crate::command::{appending, end, line, spawn};
use crate::error::or_fail;
use crate::{DEADLINE, Error, Signal, eventually, termination, wait_for};

/// The line that etcd logs at each start, once it has joined its cluster and serves.
const READY: &str = "ready to serve client requests";

/// Lines of the log that an error shows.
const TAIL_LINES: usize = 30;

/// A restartable process and the log of all its runs. Dropping it kills the process, and prints the end of the log if
/// the test has failed, so drop it before the log's directory.
#[derive(Debug)]
pub struct Process {
    log: PathBuf,
    /// The newest command line.
    line: String,
    /// Bytes of the log that earlier processes wrote.
    seen: u64,
    child: Option<Child>,
}

impl Process {
    /// Starts `command` with its stdout and stderr in the file `log`, which is emptied first.
    ///
    /// # Panics
    /// If it cannot be started.
    #[track_caller]
    pub fn start(command: &mut Command, log: impl Into<PathBuf>) -> Process {
        let log = log.into();
        or_fail(File::create(&log).map_err(Error::io("make", log.display().to_string())));
        let mut process = Process::new(log);
        or_fail(process.launch(command));
        process
    }

    /// Waits for a line of the log that contains one of `texts`, and returns it.
    ///
    /// # Panics
    /// As soon as the process has exited without such a line, or at the [`DEADLINE`].
    #[track_caller]
    pub fn wait_for_line(&mut self, texts: &[&str]) -> String {
        let find = |log: &str| {
            let is_wanted =
                |line: &&str| line.ends_with('\n') && texts.iter().any(|text| line.contains(text));
            let line = log.split_inclusive('\n').find(is_wanted)?;
            Some(line.trim_end().to_owned())
        };
        let waited = self.await_log(DEADLINE, |log| find(log).is_some());
        let line = find(&log_from(&self.log, self.seen));
        if line.is_none() {
            or_fail(waited);
        }
        line.expect("the log only grows")
    }

    /// Waits until the process has exited.
    ///
    /// # Panics
    /// If it was killed before, or at the [`DEADLINE`].
    #[track_caller]
    pub fn wait(&mut self) -> ExitStatus {
        let what = format!("the exit of {}", self.line);
        let child = self.child.as_mut().expect("the process was started");
        let status = wait_for(&what, || child.try_wait().ok().flatten(), Option::is_some);
        status.expect("only an exit is accepted")
    }

    /// Fails the test if the process has exited. A test calls it while it polls for readiness with its own client.
    #[track_caller]
    pub fn assert_running(&mut self) {
        assert!(self.is_running(), "{} has exited", self.line);
    }

    /// Starts nothing yet. Output will be appended to `log`.
    pub(crate) fn new(log: PathBuf) -> Process {
        Process {
            log,
            line: String::new(),
            seen: 0,
            child: None,
        }
    }

    /// Starts the process, after killing the previous one. It inherits no `ETCD_*` variable.
    pub(crate) fn launch(&mut self, command: &mut Command) -> Result<(), Error> {
        termination::defer();
        self.kill();
        self.seen = fs::metadata(&self.log).map_or(0, |file| file.len());
        self.line = line(command);
        for (name, _) in std::env::vars_os() {
            let set = command.get_envs().any(|(given, _)| given == name);
            if name.to_string_lossy().starts_with("ETCD_") && !set {
                command.env_remove(name);
            }
        }
        command
            .stdin(Stdio::null())
            .stdout(appending(&self.log)?)
            .stderr(appending(&self.log)?);
        let child = spawn(command).map_err(Error::io("start", &self.line))?;
        self.child = Some(child);
        Ok(())
    }

    /// Waits until its log has the ready line and `also` holds. On failure no process is left.
    pub(crate) fn await_ready(
        &mut self,
        limit: Duration,
        also: impl Fn() -> bool,
    ) -> Result<(), Error> {
        self.await_log(limit, |log| log.contains(READY) && also())
    }

    /// Waits until `is_ready` accepts the log of the latest run. On failure no process is left.
    pub(crate) fn await_log(
        &mut self,
        limit: Duration,
        is_ready: impl Fn(&str) -> bool,
    ) -> Result<(), Error> {
        let mut status = None;
        let ready = eventually(limit, || {
            let child = self.child.as_mut();
            status = child.and_then(|child| child.try_wait().ok().flatten());
            status.is_some() || is_ready(&log_from(&self.log, self.seen))
        });
        if let Some(status) = status {
            self.child = None;
            return Err(Error::Exited {
                command: self.line.clone(),
                status,
                log: self.tail(),
            });
        }
        if !ready {
            self.kill();
            return Err(Error::NotReady {
                command: self.line.clone(),
                limit,
                log: self.tail(),
            });
        }
        Ok(())
    }

    /// Sends SIGTERM and waits for the exit. Returns `None` if no process is running.
    pub(crate) fn stop(&mut self, limit: Duration) -> Result<Option<ExitStatus>, Error> {
        self.signal(Signal::TERM)?;
        let Some(child) = &mut self.child else {
            return Ok(None);
        };
        let mut status = None;
        let ended = eventually(limit, || {
            status = child.try_wait().ok().flatten();
            status.is_some()
        });
        self.kill();
        if ended {
            return Ok(status);
        }
        Err(Error::Deadline {
            command: self.line.clone(),
            limit,
            output: self.tail(),
        })
    }

    /// Sends SIGKILL and waits for the exit.
    pub fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            end(&mut child);
        }
    }

    /// Sends a signal, if the process is running.
    pub fn signal(&mut self, signal: Signal) -> Result<(), Error> {
        match &mut self.child {
            Some(child) => self::signal(child, signal),
            None => Ok(()),
        }
    }

    /// Whether it runs.
    pub fn is_running(&mut self) -> bool {
        let child = self.child.as_mut();
        child.is_some_and(|child| matches!(child.try_wait(), Ok(None)))
    }

    /// The PID, until the process is stopped or killed.
    pub fn pid(&self) -> Option<u32> {
        self.child.as_ref().map(Child::id)
    }

    pub(crate) fn log_path(&self) -> &Path {
        &self.log
    }

    /// The whole log so far.
    pub fn log(&self) -> String {
        log_from(&self.log, 0)
    }

    /// The log lines of level error and above, and those that are not JSON, which only a panic produces.
    pub(crate) fn error_lines(&self) -> Vec<String> {
        let bad = |line: &&str| {
            let level = ["error", "dpanic", "panic", "fatal"]
                .iter()
                .any(|level| line.contains(&format!("\"level\":\"{level}\"")));
            level || !line.starts_with('{')
        };
        self.log().lines().filter(bad).map(str::to_owned).collect()
    }

    fn tail(&self) -> String {
        tail(&self.log())
    }
}

impl Drop for Process {
    #[allow(clippy::print_stderr, reason = "libtest shows it with the failed test")]
    fn drop(&mut self) {
        self.kill();
        if std::thread::panicking() && !self.line.is_empty() {
            eprintln!("== the end of the log of {}\n{}", self.line, self.tail());
        }
    }
}

/// The end of a log, without its debug lines.
#[must_use]
pub fn tail(log: &str) -> String {
    let lines: Vec<&str> = log
        .lines()
        .filter(|line| !line.contains(" DEBUG "))
        .collect();
    lines[lines.len().saturating_sub(TAIL_LINES)..].join("\n")
}

/// Signals a child unless it has exited, since its PID may have been reused.
///
/// # Errors
/// [`Error::Io`] if the signal cannot be sent.
pub fn signal(child: &mut Child, signal: Signal) -> Result<(), Error> {
    let pid = child.id();
    let failed = Error::io("signal", format!("process {pid}"));
    match child.try_wait() {
        Ok(None) => {}
        Ok(Some(_)) => return Ok(()),
        Err(error) => return Err(failed(error)),
    }
    let process = i32::try_from(pid).ok().and_then(Pid::from_raw);
    let process = process.expect("the kernel's process ids are positive and fit in an i32");
    kill_process(process, signal).map_err(|errno| failed(errno.into()))
}

/// The log after its first `seen` bytes; nothing when it cannot be read.
fn log_from(log: &Path, seen: u64) -> String {
    let mut bytes = Vec::new();
    if let Ok(mut file) = File::open(log)
        && file.seek(SeekFrom::Start(seen)).is_ok()
    {
        // Keep partial output after a read error.
        drop(file.read_to_end(&mut bytes));
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Whether the log reports that a port was in use.
pub(crate) fn port_was_taken(log: &str) -> bool {
    log.to_lowercase().contains("address already in use")
}
