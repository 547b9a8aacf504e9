//! The client of the [launcher](crate::shim::launcher), which is started for the first pod and again after it has died.

use std::io;
use std::os::fd::{AsFd as _, BorrowedFd};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use rustix::process::{Pid, PidfdFlags, WaitId, WaitIdOptions};
use tokio::sync::Mutex;

use super::Error;
use crate::message::Done;
use crate::shim::{ROLE, launcher};
use crate::stream::Stream;
use crate::wire::Channel;

/// There are many shims, and each has little to do: memory counts more than speed (docs/adr/0016).
const SMALL: [(&str, &str); 1] = [(
    "_RJEM_MALLOC_CONF",
    "percpu_arena:disabled,narenas:1,tcache:false,dirty_decay_ms:0",
)];

/// Starts shims as children of this process.
#[derive(Debug)]
pub(crate) struct Launcher {
    /// The binary that has the hidden roles, if it is not this one.
    program: Option<PathBuf>,
    channel: Mutex<Option<Channel>>,
}

impl Launcher {
    pub(crate) fn new(program: Option<PathBuf>) -> Self {
        Self {
            program,
            channel: Mutex::default(),
        }
    }

    /// Starts a shim that writes its errors to `log`. Returns its PID and the channel on its stdin.
    pub(super) async fn fork(&self, log: BorrowedFd<'_>) -> Result<(i32, Channel), Error> {
        let (channel, theirs) = Channel::pair()?;
        self.request(&[theirs.as_fd(), log]).await?;
        drop(theirs);
        let (pid, _) = channel.receive::<i32>().await?.ok_or_else(closed)?;
        reap_on_exit(Pid::from_raw(pid).ok_or_else(closed)?)?;
        Ok((pid, channel))
    }

    async fn request(&self, streams: &[BorrowedFd<'_>]) -> Result<(), Error> {
        let mut slot = self.channel.lock().await;
        let _subreaper = Subreaper::enable()?;
        let channel = match slot.take() {
            Some(channel) if channel.send(&(), streams).await.is_ok() => channel,
            _ => {
                let channel = self.start()?;
                channel.send(&(), streams).await?;
                channel
            }
        };
        let (done, _) = channel.receive::<Done>().await?.ok_or_else(closed)?;
        *slot = Some(channel);
        done.map_err(Error::Refused)
    }

    fn start(&self) -> io::Result<Channel> {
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
        tokio::spawn(async move { child.wait().await });
        Ok(channel)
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
