//! One invocation of an external OCI runtime, with the files through which it reports its result.

use std::fs::{self, File};
use std::io;
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::time::Duration;

use rustix::process::Signal;
use serde_json::Value;
use tempfile::TempDir;

use super::Error;
use crate::shim::children::Child;

/// How long the runtime may take to start, signal or delete something.
const TIMEOUT: Duration = Duration::from_secs(120);

/// A command line, and a directory that lasts as long.
#[derive(Debug)]
pub(super) struct Call {
    pub(super) arguments: Vec<String>,
    directory: TempDir,
    /// The socket that receives a terminal, and the open directory that its path goes through.
    console: Option<(UnixListener, File)>,
}

impl Call {
    /// `state` is the pod's state directory, and `flags` come before the subcommand.
    pub(super) fn new(state: &Path, flags: &[&str], subcommand: &str) -> io::Result<Self> {
        let mut call = Self {
            arguments: vec![format!("--root={}", state.join("oci").display())],
            directory: tempfile::tempdir_in(state)?,
            console: None,
        };
        call.file_flag("log")
            .add(&["--log-format=json"])
            .add(flags)
            .add(&[subcommand]);
        Ok(call)
    }

    pub(super) fn add(&mut self, arguments: &[&str]) -> &mut Self {
        self.arguments
            .extend(arguments.iter().map(|argument| (*argument).to_owned()));
        self
    }

    /// Adds a flag whose value is the [file](Self::file) of the same name.
    pub(super) fn file_flag(&mut self, name: &str) -> &mut Self {
        self.add(&[&format!("--{name}={}", self.file(name).display())])
    }

    pub(super) fn file(&self, name: &str) -> std::path::PathBuf {
        self.directory.path().join(name)
    }

    /// Has the runtime leave the process that it starts to this shim, with a terminal if it gets one.
    pub(super) fn detach(&mut self, terminal: bool) -> io::Result<()> {
        self.add(&["--detach"]).report_process(terminal)
    }

    /// Has the runtime report the PID of the process that it creates, and its terminal if it gets one.
    pub(super) fn report_process(&mut self, terminal: bool) -> io::Result<()> {
        self.file_flag("pid-file");
        if terminal {
            // The directory's own path can be too long for a socket.
            let directory = File::open(self.directory.path())?;
            let path = format!(
                "/proc/{}/fd/{}/console",
                std::process::id(),
                directory.as_raw_fd()
            );
            let listener = UnixListener::bind(&path)?;
            listener.set_nonblocking(true)?;
            self.add(&[&format!("--console-socket={path}")]);
            self.console = Some((listener, directory));
        }
        Ok(())
    }

    /// Waits until the runtime has exited, and returns the last error in its log if it has failed.
    pub(super) async fn finish(&self, runtime: Child) -> Result<(), Error> {
        let Ok(code) = tokio::time::timeout(TIMEOUT, runtime.ended).await else {
            crate::shim::signal(runtime.pid, Signal::KILL);
            return Err(Error::Runtime(format!("no result after {TIMEOUT:?}")));
        };
        let code @ 1.. = code.unwrap_or(255) else {
            return Ok(());
        };
        let log = fs::read_to_string(self.file("log")).unwrap_or_default();
        let entries = serde_json::Deserializer::from_str(&log).into_iter::<Value>();
        let errors = entries
            .map_while(Result::ok)
            .filter(|entry| entry["level"] == "error");
        let message = errors
            .last()
            .and_then(|entry| Some(entry["msg"].as_str()?.trim().to_owned()));
        Err(Error::Runtime(
            message.unwrap_or_else(|| format!("exit status {code}")),
        ))
    }

    /// The PID that the runtime has written to a file.
    pub(super) fn pid(&self, name: &str) -> io::Result<i32> {
        let pid = fs::read_to_string(self.file(name))?.trim().parse().ok();
        pid.filter(|pid| *pid > 0)
            .ok_or_else(|| io::Error::other("the OCI runtime reported no PID"))
    }

    /// The master of the terminal, which a runtime that has finished has sent.
    pub(super) fn terminal(&self) -> io::Result<Option<OwnedFd>> {
        let Some((listener, _)) = &self.console else {
            return Ok(None);
        };
        let (connection, _) = listener.accept()?;
        connection.set_nonblocking(true)?;
        ipc::receive_descriptor(connection).map(Some)
    }
}
