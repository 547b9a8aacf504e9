//! The daemon's side: obeys the server that has connected last, and serves on without one.

use std::cell::RefCell;
use std::io;
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::net;
use std::time::Duration;

use futures::future::LocalBoxFuture;
use ipc::Channel;
use serde::de::DeserializeOwned;
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::{Mutex, oneshot};

use crate::directory::Directory;
use crate::log::LogWriter;
use crate::message::{Command, Hello, Report, VERSION};
use crate::socket::{Address, Socket, Sockets};
use crate::supervisor;

/// How long a replaced process serves the connections that it has.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(300);
/// How long it then waits for a server to take its last log lines.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);
/// The delay after a failed accept, which is usually a lack of file descriptors.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

/// A daemon's service. Its methods are called within an async runtime, and an error ends the process.
pub trait Service {
    /// A change of its state. Each server's first one is the whole state.
    type Update: DeserializeOwned;

    /// Applies an update. It is called before any socket is opened.
    fn apply(&mut self, update: Self::Update) -> io::Result<()>;

    /// Starts to serve a socket.
    fn open(&mut self, address: Address, socket: Socket) -> io::Result<()>;

    /// Stops taking new clients from a socket.
    fn close(&mut self, address: Address);

    /// Called once, after all sockets were closed. The future completes when the last client has been served.
    fn drain(&mut self) -> LocalBoxFuture<'static, ()>;

    /// The counters since the last call, in chunks of at most 16 KiB for [`crate::Daemon::on_statistics`].
    fn take_statistics(&mut self) -> Vec<String> {
        Vec::new()
    }
}

/// A process that a [`crate::Supervisor`] has started.
pub struct Child {
    first: net::UnixStream,
    listener: net::UnixListener,
    build: String,
    log: LogWriter,
}

struct State<S> {
    service: S,
    sockets: Sockets,
    /// Takes the future of [`Service::drain`]; `None` while that runs.
    drain: Option<oneshot::Sender<LocalBoxFuture<'static, ()>>>,
}

impl Child {
    /// Does the setup that needs file system access. `arguments` are those of [`crate::Daemon`].
    pub fn new(name: &str, directory: &Directory, arguments: &[String]) -> io::Result<Self> {
        // The signals of the server's terminal are not for it.
        rustix::process::setsid()?;
        let path = directory.socket(name, std::process::id());
        // An earlier process may have had this ID.
        let _ = std::fs::remove_file(&path);
        Ok(Self {
            first: io::stdin().as_fd().try_clone_to_owned()?.into(),
            listener: net::UnixListener::bind(path)?,
            build: supervisor::build(arguments)?,
            log: LogWriter::default(),
        })
    }

    /// Where its log must be written.
    #[must_use]
    pub fn log(&self) -> LogWriter {
        self.log.clone()
    }

    /// Serves on this thread until it has been drained, or has neither a socket nor a server.
    pub fn run<S: Service>(self, service: S) -> io::Result<()> {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        runtime.enable_all().build()?.block_on(async {
            let (drain, draining) = oneshot::channel();
            let state = RefCell::new(State {
                service,
                sockets: Sockets::new(),
                drain: Some(drain),
            });
            let drained = async {
                if let Ok(draining) = draining.await {
                    let _ = tokio::time::timeout(DRAIN_TIMEOUT, draining).await;
                    let _ = tokio::time::timeout(FLUSH_TIMEOUT, self.log.flushed()).await;
                }
            };
            tokio::select! {
                ended = self.accept_servers(&state) => ended,
                () = drained => Ok(()),
            }
        })
    }

    async fn accept_servers<S: Service>(&self, state: &RefCell<State<S>>) -> io::Result<()> {
        self.listener.set_nonblocking(true)?;
        self.first.set_nonblocking(true)?;
        let listener = UnixListener::from_std(self.listener.try_clone()?)?;
        let accept = || async {
            loop {
                match listener.accept().await {
                    Ok((stream, _)) => return stream,
                    Err(_) => tokio::time::sleep(ACCEPT_BACKOFF).await,
                }
            }
        };
        let mut stream = UnixStream::from_std(self.first.try_clone()?)?;
        loop {
            stream = tokio::select! {
                next = accept() => next,
                obeyed = self.serve_commands(stream, state) => {
                    obeyed?;
                    if state.borrow().is_unused() {
                        return Ok(());
                    }
                    accept().await
                }
            };
        }
    }

    /// Executes a server's commands until it disconnects. Fails if the service does.
    async fn serve_commands<S: Service>(
        &self,
        stream: UnixStream,
        state: &RefCell<State<S>>,
    ) -> io::Result<()> {
        // The memory limit bounds an update.
        let channel = Channel::new(stream).with_limit(usize::MAX);
        if self.greet(&channel, state).await.is_err() {
            return Ok(());
        }
        let sending = Mutex::new(());
        let send = async |report: Report| {
            let _alone = sending.lock().await;
            channel.send(&report, &[]).await.is_ok()
        };
        let logging = self.log.forward(async |line| send(Report::Log(line)).await);
        let obeying = async {
            let mut is_same_build = false;
            loop {
                let report = match channel.receive().await {
                    Ok(Some((command, descriptors))) => {
                        is_same_build |= matches!(command, Command::Update(_));
                        state.borrow_mut().execute(command, descriptors)?
                    }
                    Err(error) if error.kind() == io::ErrorKind::InvalidData => return Err(error),
                    Ok(None) | Err(_) => return Ok(()),
                };
                let statistics = match is_same_build && report == Report::Pong {
                    true => state.borrow_mut().service.take_statistics(),
                    false => Vec::new(),
                };
                for report in [report]
                    .into_iter()
                    .chain(statistics.into_iter().map(Report::Statistics))
                {
                    if !send(report).await {
                        return Ok(());
                    }
                }
            }
        };
        tokio::select! {
            () = logging => Ok(()),
            obeyed = obeying => obeyed,
        }
    }

    async fn greet<S>(&self, channel: &Channel, state: &RefCell<State<S>>) -> io::Result<()> {
        let (sockets, is_draining) = {
            let state = state.borrow();
            let sockets = state.sockets.values().map(Socket::try_clone);
            (
                sockets.collect::<io::Result<Vec<_>>>()?,
                state.drain.is_none(),
            )
        };
        let hello = Hello {
            version: VERSION,
            build: self.build.clone(),
            sockets: sockets.len(),
            is_draining,
        };
        channel.send(&Report::Hello(hello), &[]).await?;
        for socket in sockets {
            channel.send(&Report::Socket, &[socket.as_fd()]).await?;
        }
        Ok(())
    }
}

impl<S: Service> State<S> {
    fn is_unused(&self) -> bool {
        self.sockets.is_empty() && self.drain.is_some()
    }

    fn execute(
        &mut self,
        command: Command<S::Update>,
        mut descriptors: Vec<OwnedFd>,
    ) -> io::Result<Report> {
        match command {
            Command::Update(update) => self.service.apply(update)?,
            Command::Open => {
                let descriptor = descriptors.pop().ok_or(io::ErrorKind::InvalidData)?;
                let (address, socket) = Socket::new(descriptor)?;
                self.service.open(address, socket.try_clone()?)?;
                self.sockets.insert(address, socket);
            }
            Command::Close(address) => {
                self.sockets.remove(&address);
                self.service.close(address);
            }
            Command::Drain => {
                for address in std::mem::take(&mut self.sockets).into_keys() {
                    self.service.close(address);
                }
                if let Some(drain) = self.drain.take() {
                    // The receiver lives as long as this state.
                    let _ = drain.send(self.service.drain());
                }
            }
            Command::Ping => return Ok(Report::Pong),
        }
        Ok(Report::Done)
    }
}
