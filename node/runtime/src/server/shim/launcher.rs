//! The client of the [launcher](crate::shim::launcher), which is started for the first pod and again after it has died
//! or stopped responding.

use std::io;
use std::os::fd::{AsFd as _, BorrowedFd};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use rustix::process::{Pid, PidfdFlags, WaitId, WaitIdOptions};
use tokio::sync::{Mutex, oneshot};
use tokio::time::timeout;

use super::Error;
use crate::message::Done;
use crate::shim::{ROLE, launcher};
use crate::stream::Stream;
use ipc::Channel;

/// There are many shims, and each has little to do: memory counts more than speed (docs/adr/0016).
const SMALL: [(&str, &str); 1] = [(
    "_RJEM_MALLOC_CONF",
    "percpu_arena:disabled,narenas:1,tcache:false,dirty_decay_ms:0",
)];

/// How long a launcher may take to start and to fork. All other new pods wait meanwhile.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Starts shims as children of this process.
#[derive(Debug)]
pub(crate) struct Launcher {
    /// The binary that has the hidden roles, if it is not this one.
    program: Option<PathBuf>,
    process: Mutex<Option<Process>>,
}

/// A running launcher. Dropping it kills the process.
#[derive(Debug)]
struct Process {
    channel: Channel,
    _guard: oneshot::Sender<()>,
}

impl Launcher {
    pub(crate) fn new(program: Option<PathBuf>) -> Self {
        Self {
            program,
            process: Mutex::default(),
        }
    }

    /// Starts a shim that writes its errors to `log`. Returns its PID and the channel on its stdin.
    pub(super) async fn fork(&self, log: BorrowedFd<'_>) -> Result<(i32, Channel), Error> {
        let channel = match self.request(log).await {
            Err(Error::Gone(error)) if error.kind() == io::ErrorKind::TimedOut => {
                tracing::warn!(%error, "failed to start a shim, replacing the launcher");
                self.request(log).await?
            }
            requested => requested?,
        };
        let (pid, _) = channel.receive::<i32>().await?.ok_or_else(closed)?;
        reap_on_exit(Pid::from_raw(pid).ok_or_else(closed)?)?;
        Ok((pid, channel))
    }

    /// Returns the channel to the new shim. Each attempt has its own, since a launcher may have forked before it froze.
    async fn request(&self, log: BorrowedFd<'_>) -> Result<Channel, Error> {
        let (channel, theirs) = Channel::pair()?;
        let streams = [theirs.as_fd(), log];
        let mut slot = self.process.lock().await;
        let _subreaper = Subreaper::enable()?;
        let exchanged = timeout(RESPONSE_TIMEOUT, self.exchange(slot.take(), &streams)).await;
        let frozen = |_| io::Error::new(io::ErrorKind::TimedOut, "the launcher timed out");
        let (process, done) = exchanged.map_err(frozen)??;
        *slot = Some(process);
        done.map_err(Error::Refused)?;
        Ok(channel)
    }

    async fn exchange(
        &self,
        running: Option<Process>,
        streams: &[BorrowedFd<'_>],
    ) -> io::Result<(Process, Done)> {
        let process = match running {
            Some(process) if process.channel.send(&(), streams).await.is_ok() => process,
            _ => {
                let process = self.start()?;
                process.channel.send(&(), streams).await?;
                process
            }
        };
        let (done, _) = process.channel.receive().await?.ok_or_else(closed)?;
        Ok((process, done))
    }

    fn start(&self) -> io::Result<Process> {
        let (channel, theirs) = Channel::pair()?;
        sys::process::close_descriptors_on_exec()?;
        // The binary may need this to find its libraries.
        let libraries = std::env::vars_os().filter(|(name, _)| name == "LD_LIBRARY_PATH");
        let program = self.program.as_deref();
        let mut child =
            tokio::process::Command::new(program.unwrap_or(Path::new("/proc/self/exe")))
                .args([ROLE, launcher::NAME])
                .env_clear()
                .envs(libraries)
                .envs(SMALL)
                .current_dir("/")
                .stdin(Stdio::from(theirs))
                .stdout(Stdio::null())
                .spawn()?;
        let (guard, dropped) = oneshot::channel();
        tokio::spawn(async move {
            tokio::select! {
                exited = child.wait() => exited.map(drop),
                _ = dropped => child.kill().await,
            }
        });
        Ok(Process {
            channel,
            _guard: guard,
        })
    }
}

/// While it exists, this process adopts its orphaned descendants. It must not do so for longer, since it reaps only
/// the children that it knows.
struct Subreaper {
    previous: Option<Pid>,
}

impl Subreaper {
    fn enable() -> io::Result<Self> {
        let previous = rustix::process::child_subreaper()?;
        rustix::process::set_child_subreaper(Some(rustix::process::getpid()))?;
        Ok(Self { previous })
    }
}

impl Drop for Subreaper {
    fn drop(&mut self) {
        // The same call has just succeeded.
        let _ = rustix::process::set_child_subreaper(self.previous);
    }
}

/// Reaps a child, if this server is still there when it exits.
fn reap_on_exit(pid: Pid) -> io::Result<()> {
    let process = Stream::new(rustix::process::pidfd_open(pid, PidfdFlags::empty())?)?;
    tokio::spawn(async move {
        let exited = WaitId::PidFd(process.readable().await?);
        io::Result::Ok(rustix::process::waitid(exited, WaitIdOptions::EXITED).map(drop)?)
    });
    Ok(())
}

fn closed() -> io::Error {
    io::ErrorKind::UnexpectedEof.into()
}
