//! The server's side of a daemon: adopts, starts, feeds and replaces its process.
//!
//! The supervisor keeps a descriptor of each socket, so clients wait in the kernel's queues while a crashed process is
//! replaced. A predecessor is drained only once its successor serves.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::fs::MetadataExt as _;
use std::process::Stdio;
use std::time::Duration;

use faults::{Backoff, FailureLog};
use ipc::Channel;
use rustix::process::Pid;
use serde::Serialize;
use tokio::time::Instant;

use crate::directory::Directory;
use crate::link::Link;
use crate::log;
use crate::message::VERSION;
use crate::socket::Sockets;

/// Still this executable after its file has been replaced.
const EXECUTABLE: &str = "/proc/self/exe";
/// The least time between two starts. It doubles while processes exit sooner than [`STABLE_AFTER`].
const MIN_BACKOFF: Duration = Duration::from_millis(100);
const MAX_BACKOFF: Duration = Duration::from_secs(5);
const STABLE_AFTER: Duration = Duration::from_secs(10);
/// How much of a process's stderr is logged when it has exited.
const MAX_STDERR_BYTES: u64 = 2048;

/// How a daemon is started.
#[derive(Clone, Debug)]
pub struct Daemon {
    /// Its name, without a dot.
    pub name: &'static str,
    /// The directory of its control sockets.
    pub directory: Directory,
    /// The arguments with which this executable runs it, by [`crate::Child`].
    pub arguments: Vec<String>,
    /// All of its environment.
    pub environment: Vec<(String, String)>,
    /// Receives each piece of [`crate::Service::take_statistics`], which it must not trust.
    pub on_statistics: fn(&str),
}

/// Keeps a daemon running. Dropping it leaves the process as it is.
pub struct Supervisor {
    /// The sockets that the daemon serves after the next [`Self::update`]. Initially, those of the adopted process.
    pub sockets: Sockets,
    daemon: Daemon,
    current: Option<Link>,
    /// Whether the current process has had an update from this supervisor.
    is_updated: bool,
    predecessors: Vec<Link>,
    started: Option<Instant>,
    backoff: Backoff,
    failures: FailureLog,
}

impl Supervisor {
    /// Finds the daemons of earlier servers. One with the same executable and arguments keeps running.
    pub async fn adopt(daemon: Daemon) -> Self {
        let (mut current, mut predecessors, mut sockets) = (None, Vec::new(), Sockets::new());
        let own = build(&daemon.arguments).ok();
        for (stream, pid) in daemon.directory.connect(Some(daemon.name)).await {
            // It has exited, or has been killed with a warning.
            let Ok((link, hello, served)) = Link::adopt(stream, pid, daemon.on_statistics).await
            else {
                continue;
            };
            sockets.extend(served);
            let is_same = hello.version == VERSION && Some(&hello.build) == own.as_ref();
            match is_same && !hello.is_draining && current.is_none() {
                true => current = Some(link),
                false => predecessors.push(link),
            }
        }
        Self {
            sockets,
            daemon,
            current,
            is_updated: false,
            predecessors,
            started: None,
            backoff: Backoff::new(MIN_BACKOFF, MAX_BACKOFF),
            failures: FailureLog::default(),
        }
    }

    /// Starts a process if there is none, and sends it an update and the sockets. `update` gets whether the process
    /// needs the whole state. Returns whether it serves; if not, [`Self::exited`] completes at once.
    pub async fn update<U: Serialize>(&mut self, update: impl FnOnce(bool) -> U) -> bool {
        if self.current.take_if(|link| link.is_closed()).is_some() {
            self.report(&io::ErrorKind::UnexpectedEof.into());
        }
        let link = match self.current.take() {
            Some(link) => Ok(link),
            None => self.start().await,
        };
        let Ok(mut link) = link.inspect_err(|error| self.report(error)) else {
            return false;
        };
        let is_first = !std::mem::replace(&mut self.is_updated, true);
        if let Err(error) = link.update(update(is_first), &self.sockets).await {
            self.report(&error);
            self.predecessors.push(link);
            self.predecessors.retain(|link| !link.is_closed());
            return false;
        }
        self.current = Some(link);
        self.drain_predecessors().await;
        true
    }

    /// Completes when there is no process, so that [`Self::update`] is due.
    pub async fn exited(&self) {
        if let Some(link) = &self.current {
            link.closed().await;
        }
    }

    /// Whether an earlier process still serves, because no successor has started.
    #[must_use]
    pub fn has_predecessor(&self) -> bool {
        self.predecessors.iter().any(|link| !link.is_closed())
    }

    /// Closes all sockets, and lets the process exit once its connections have ended.
    pub async fn retire(&mut self) {
        self.sockets.clear();
        self.predecessors.extend(self.current.take());
        self.drain_predecessors().await;
    }

    /// Makes the next update a full one, for a caller that starts over.
    pub fn forget_updates(&mut self) {
        self.is_updated = false;
    }

    async fn start(&mut self) -> io::Result<Link> {
        if let Some(started) = self.started {
            if started.elapsed() < STABLE_AFTER {
                self.backoff.increase();
            } else {
                self.backoff.reset();
            }
            tokio::time::sleep_until(started + self.backoff.delay()).await;
        } else {
            // The executable's folios cannot be split once the daemon maps them too (docs/adr/0025). A failure only
            // costs memory.
            let _ = tokio::task::spawn_blocking(sys::memory::release_executable).await;
        }
        (self.started, self.is_updated) = (Some(Instant::now()), false);
        let stderr = self.daemon.directory.prepare(self.daemon.name)?;
        let (channel, theirs) = Channel::pair()?;
        sys::process::close_descriptors_on_exec()?;
        let mut process = tokio::process::Command::new(EXECUTABLE)
            .arg0("pintle")
            .args(&self.daemon.arguments)
            .env_clear()
            .envs(self.daemon.environment.iter().cloned())
            .current_dir("/")
            .stdin(Stdio::from(theirs))
            .stdout(Stdio::null())
            .stderr(stderr)
            .spawn()?;
        let pid = process.id().and_then(|it| Pid::from_raw(it.cast_signed()));
        let name = self.daemon.name;
        tokio::spawn(async move {
            if let Some(status) = process.wait().await.ok().filter(|it| !it.success()) {
                tracing::warn!(daemon = name, %status, "a daemon has ended");
            }
        });
        Ok(Link::greet(channel, pid, self.daemon.on_statistics)
            .await?
            .0)
    }

    async fn drain_predecessors(&mut self) {
        for mut link in std::mem::take(&mut self.predecessors) {
            // It fails only if the process is gone.
            let _ = link.drain().await;
            // For its last log lines.
            tokio::spawn(async move { link.closed().await });
        }
    }

    fn report(&self, error: &io::Error) {
        let (name, mut stderr) = (self.daemon.name, Vec::new());
        let file = File::open(self.daemon.directory.stderr(name));
        // Best effort: without stderr, the I/O error is reported.
        let _ = file.and_then(|it| it.take(MAX_STDERR_BYTES).read_to_end(&mut stderr));
        let cause = match (&stderr[..], error.kind()) {
            ([], io::ErrorKind::UnexpectedEof) => "its process has exited".to_owned(),
            ([], _) => error.to_string(),
            (stderr, _) => log::printable(&String::from_utf8_lossy(stderr)),
        };
        self.failures.warn("run the daemon", name, cause);
    }
}

/// Identifies this executable with these arguments. While a process runs it, no other file gets its inode.
pub(crate) fn build(arguments: &[String]) -> io::Result<String> {
    let file = fs::metadata(EXECUTABLE)?;
    let (device, inode, modified) = (file.dev(), file.ino(), file.mtime());
    Ok(format!("{device} {inode} {modified} {arguments:?}"))
}
