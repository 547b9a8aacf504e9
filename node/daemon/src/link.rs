//! A server's connection to one process of a daemon. It relays the log, and kills a process that stops responding.

use std::collections::BTreeSet;
use std::io;
use std::os::fd::{AsFd as _, BorrowedFd};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use ipc::Channel;
use rustix::process::{Pid, Signal, kill_process};
use serde::Serialize;
use tokio::net::UnixStream;
use tokio::sync::{Mutex, Notify};
use tokio_util::sync::CancellationToken;

use crate::log;
use crate::message::{Command, Hello, Report};
use crate::socket::{Address, Socket, Sockets};

const PING_INTERVAL: Duration = Duration::from_secs(5);
/// Pings are counted instead of time, so that a pause of the server or of the whole machine kills nothing.
const MAX_MISSED_PINGS: u32 = 6;
const HELLO_TIMEOUT: Duration = Duration::from_secs(20);
/// A log line, if all of it is escaped.
const MAX_REPORT_BYTES: usize = 32 << 10;
const MAX_SOCKETS: usize = 8192;

/// A connection to a daemon. Dropping it disconnects, and the process keeps running.
pub(crate) struct Link {
    shared: Arc<Shared>,
    /// The sockets that the process has.
    open: BTreeSet<Address>,
}

struct Shared {
    channel: Channel,
    sending: Mutex<()>,
    done: Notify,
    missed_pings: AtomicU32,
    closed: CancellationToken,
    on_statistics: fn(&str),
}

impl Link {
    /// Greets a process that was running already.
    pub(crate) async fn adopt(
        stream: UnixStream,
        pid: Option<Pid>,
        on_statistics: fn(&str),
    ) -> io::Result<(Self, Hello, Sockets)> {
        Self::greet(Channel::new(stream), pid, on_statistics).await
    }

    /// Receives a process's greeting. A process that sends none is killed.
    pub(crate) async fn greet(
        channel: Channel,
        pid: Option<Pid>,
        on_statistics: fn(&str),
    ) -> io::Result<(Self, Hello, Sockets)> {
        let channel = channel.with_limit(MAX_REPORT_BYTES);
        let greeting = tokio::time::timeout(HELLO_TIMEOUT, receive_hello(&channel)).await;
        let greeting = greeting.unwrap_or_else(|elapsed| Err(elapsed.into()));
        let (hello, sockets) = greeting.inspect_err(|error| kill_unless_gone(pid, error))?;
        let shared = Arc::new(Shared {
            channel,
            sending: Mutex::default(),
            done: Notify::new(),
            missed_pings: AtomicU32::new(0),
            closed: CancellationToken::new(),
            on_statistics,
        });
        tokio::spawn(shared.clone().watch(pid));
        let open = sockets.keys().copied().collect();
        Ok((Self { shared, open }, hello, sockets))
    }

    /// Sends an update, and then makes the process serve exactly these sockets.
    pub(crate) async fn update(
        &mut self,
        update: impl Serialize,
        sockets: &Sockets,
    ) -> io::Result<()> {
        self.call(Command::Update(update), &[]).await?;
        for (address, socket) in sockets {
            if self.open.insert(*address) {
                self.call(Command::<()>::Open, &[socket.as_fd()]).await?;
            }
        }
        let before = std::mem::replace(&mut self.open, sockets.keys().copied().collect());
        for address in before.difference(&self.open) {
            self.call(Command::<()>::Close(*address), &[]).await?;
        }
        Ok(())
    }

    /// Returns once the process has closed its sockets.
    pub(crate) async fn drain(&mut self) -> io::Result<()> {
        self.call(Command::<()>::Drain, &[]).await
    }

    /// Completes when the process is gone.
    pub(crate) async fn closed(&self) {
        self.shared.closed.cancelled().await;
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.shared.closed.is_cancelled()
    }

    async fn call(
        &self,
        command: Command<impl Serialize>,
        descriptors: &[BorrowedFd<'_>],
    ) -> io::Result<()> {
        let calling = async {
            self.shared.send(command, descriptors).await?;
            self.shared.done.notified().await;
            Ok(())
        };
        let called = self.shared.closed.run_until_cancelled(calling).await;
        called.unwrap_or_else(|| Err(io::ErrorKind::UnexpectedEof.into()))
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.shared.closed.cancel();
    }
}

impl Shared {
    async fn send(
        &self,
        command: Command<impl Serialize>,
        descriptors: &[BorrowedFd<'_>],
    ) -> io::Result<()> {
        let _alone = self.sending.lock().await;
        self.channel.send(&command, descriptors).await
    }

    async fn watch(self: Arc<Self>, pid: Option<Pid>) {
        let pinging = async {
            loop {
                tokio::time::sleep(PING_INTERVAL).await;
                // The reader sees the cause.
                let _ = self.send(Command::<()>::Ping, &[]).await;
            }
        };
        let silence = async {
            while self.missed_pings.fetch_add(1, Ordering::Relaxed) < MAX_MISSED_PINGS {
                tokio::time::sleep(PING_INTERVAL).await;
            }
        };
        let error = tokio::select! {
            () = self.closed.cancelled() => return,
            error = self.read() => error,
            error = pinging => error,
            () = silence => io::Error::other("it does not respond"),
        };
        kill_unless_gone(pid, &error);
        self.closed.cancel();
    }

    async fn read(&self) -> io::Error {
        loop {
            match self.channel.receive().await {
                Ok(Some((Report::Log(line), _))) => log::relay(&line),
                Ok(Some((Report::Statistics(text), _))) => (self.on_statistics)(&text),
                Ok(Some((Report::Done, _))) => self.done.notify_one(),
                Ok(Some((Report::Pong, _))) => self.missed_pings.store(0, Ordering::Relaxed),
                Ok(Some(_)) => return unexpected(),
                Ok(None) => return io::ErrorKind::UnexpectedEof.into(),
                Err(error) => return error,
            }
        }
    }
}

async fn receive_hello(channel: &Channel) -> io::Result<(Hello, Sockets)> {
    let next = || async {
        let received = channel.receive::<Report>().await?;
        received.ok_or(io::Error::from(io::ErrorKind::UnexpectedEof))
    };
    let (Report::Hello(hello), _) = next().await? else {
        return Err(unexpected());
    };
    let mut sockets = Sockets::new();
    for _ in 0..hello.sockets.min(MAX_SOCKETS) {
        let descriptor = next().await?.1.pop().ok_or_else(unexpected)?;
        let (address, socket) = Socket::new(descriptor)?;
        sockets.insert(address, socket);
    }
    Ok((hello, sockets))
}

fn unexpected() -> io::Error {
    io::Error::other("it has sent an unexpected message")
}

/// The ID of a process that has exited may be another's.
fn kill_unless_gone(pid: Option<Pid>, error: &io::Error) {
    use io::ErrorKind::{ConnectionReset, UnexpectedEof};
    if !matches!(error.kind(), UnexpectedEof | ConnectionReset) {
        tracing::warn!(pid = Pid::as_raw(pid), %error, "failed to talk to a daemon, killing it");
        kill(pid);
    }
}

pub(crate) fn kill(pid: Option<Pid>) {
    if let Some(pid) = pid {
        // It may have exited just now.
        let _ = kill_process(pid, Signal::KILL);
    }
}
