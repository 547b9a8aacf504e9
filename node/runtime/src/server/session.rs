//! Exec and attach sessions: copies data between a client's streams and the container.

use std::fs::File;
use std::io;
use std::os::fd::OwnedFd;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use proto::cri::{AttachRequest, ExecRequest};
use rustix::pipe::{PipeFlags, pipe_with};
use streams::server::{End, Session, Sizes};
use streams::{Reader, Writer};
use tokio::io::AsyncReadExt as _;
use tokio_util::sync::CancellationToken;

use super::output::{Delivery, discard};
use super::{Error, Runtime, shim};
use crate::message::{Done, Ended, Request, Started};
use crate::stream::{Size, Stream};

/// How long an attached client that has ended its input still gets output, so that it sees the response.
const ATTACH_LINGER: Duration = Duration::from_millis(500);

/// How long a container may take to accept what an attached client has sent before it left.
const INPUT_LINGER: Duration = Duration::from_secs(10);

/// The server's and the container's ends of the stdio pipes.
#[derive(Default)]
struct Pipes {
    input: Option<Stream>,
    output: Option<Stream>,
    errors: Option<Stream>,
    theirs: Vec<OwnedFd>,
}

impl Runtime {
    /// Runs an exec session until the command exits. As with containerd, the command outlives a client that leaves.
    pub(super) async fn exec_session(
        self: Arc<Self>,
        wanted: ExecRequest,
        session: Session,
    ) -> io::Result<()> {
        let Session {
            stdin,
            stdout,
            stderr,
            sizes,
            ending,
        } = session;
        let end = match self.exec(wanted, stdin, stdout, stderr, sizes).await {
            Ok(code) => End::Exited(code),
            Err(error) => End::Failed(format!("error executing command in container: {error}")),
        };
        ending.finish(end).await;
        Ok(())
    }

    async fn exec(
        &self,
        wanted: ExecRequest,
        stdin: Option<Reader>,
        stdout: Option<Writer>,
        stderr: Option<Writer>,
        sizes: Sizes,
    ) -> Result<i32, Error> {
        let (container, pod) = self.running(&wanted.container_id)?;
        let mut pipes = match wanted.tty {
            true => Pipes::default(),
            false => Pipes::new(stdin.is_some(), true)?,
        };
        let command = Request::Exec {
            container,
            command: wanted.cmd,
            terminal: wanted.tty,
        };
        let theirs = std::mem::take(&mut pipes.theirs);
        let channel = shim::send_request(&self.paths.state(&pod), &command, &theirs).await?;
        drop(theirs);
        let mut descriptors = match channel.receive::<Started>().await? {
            Some((Ok(_), descriptors)) => descriptors,
            Some((Err(text), _)) => return Err(Error::failed(text)),
            None => return Err(Error::failed("shim closed the connection")),
        };
        let master = descriptors
            .pop()
            .map(Stream::new)
            .transpose()?
            .map(Arc::new);
        let reading = match &master {
            Some(master) => tokio::spawn(terminal(stdin, sizes, master.clone())),
            None => tokio::spawn(input(stdin, pipes.input)),
        };
        let output = master.or(pipes.output.map(Arc::new));
        let errors = pipes.errors.map(Arc::new);
        let delivery = Delivery::default();
        let mut writing = pin!(async {
            tokio::join!(
                delivery.copy(output.as_deref(), stdout),
                delivery.copy(errors.as_deref(), stderr)
            )
        });
        let mut exited = pin!(channel.receive::<Ended>());
        let ended = tokio::select! {
            _ = &mut writing => exited.await,
            ended = &mut exited => {
                // Background processes may keep the output open indefinitely.
                delivery.finish(writing, super::exec::DRAIN_MAX).await;
                ended
            }
        };
        reading.abort();
        // They would die of SIGPIPE if it were closed.
        for stream in [output.clone(), errors.clone()].into_iter().flatten() {
            tokio::spawn(async move { discard(&stream, usize::MAX).await });
        }
        match ended? {
            Some((Ended(code), _)) => Ok(code),
            None => Err(Error::failed("shim closed the connection")),
        }
    }

    /// Attaches to a container's streams until either side closes.
    pub(super) async fn attach_session(
        self: Arc<Self>,
        wanted: AttachRequest,
        session: Session,
    ) -> io::Result<()> {
        let Session {
            stdin,
            stdout,
            stderr,
            sizes,
            ending,
        } = session;
        let gone = ending.gone();
        let expired = async {
            gone.cancelled().await;
            tokio::time::sleep(INPUT_LINGER).await;
        };
        let attached = tokio::select! {
            attached = self.attach(&wanted, stdin, stdout, stderr, sizes, &gone) => attached,
            () = expired => return Ok(()),
        };
        let end = match attached {
            Ok(()) => End::Exited(0),
            Err(error) => End::Failed(format!("error attaching to container: {error}")),
        };
        ending.finish(end).await;
        Ok(())
    }

    async fn attach(
        &self,
        wanted: &AttachRequest,
        stdin: Option<Reader>,
        stdout: Option<Writer>,
        stderr: Option<Writer>,
        mut sizes: Sizes,
        gone: &CancellationToken,
    ) -> Result<(), Error> {
        let (container, pod) = self.running(&wanted.container_id)?;
        let state = self.paths.state(&pod);
        let mut pipes = Pipes::new(stdin.is_some(), false)?;
        let request = Request::Attach {
            container: container.clone(),
            stdin: stdin.is_some(),
            seen: wanted.seen.map(|it| [it.stdout, it.stderr]),
        };
        let theirs = std::mem::take(&mut pipes.theirs);
        let channel = shim::send_request(&state, &request, &theirs).await?;
        drop(theirs);
        match channel.receive::<Done>().await? {
            Some((Ok(()), _)) => {}
            Some((Err(text), _)) => return Err(Error::failed(text)),
            None => return Err(Error::failed("shim closed the connection")),
        }
        let resizing = async {
            while let Some(size) = sizes.next().await {
                let request = Request::Resize {
                    container: container.clone(),
                    size: self::size(size),
                };
                let _ = shim::call::<()>(&state, &request).await;
            }
            std::future::pending::<()>().await;
        };
        // As with containerd, the end of the client's input detaches it, unless that closes the container's stdin.
        let config = self.container(&container)?.record.lock().config.clone();
        let closes_stdin = config.stdin_once && !config.tty;
        let detaches = stdin.is_some() && config.stdin && !closes_stdin;
        let input_task = async {
            input(stdin, pipes.input.take()).await;
            if detaches {
                tokio::time::sleep(ATTACH_LINGER).await;
            } else {
                gone.cancelled().await;
            }
        };
        let delivery = Delivery::default();
        let mut output_task = pin!(async {
            tokio::join!(
                delivery.copy(pipes.output.as_ref(), stdout),
                delivery.copy(pipes.errors.as_ref(), stderr)
            )
        });
        tokio::select! {
            _ = &mut output_task => {}
            () = input_task => {
                delivery.cut_off();
                output_task.await;
            }
            () = resizing => {}
        }
        Ok(())
    }
}

impl Pipes {
    /// Creates the pipes for an exec (`program`) or an attach. An exec always needs a stdin.
    fn new(input: bool, program: bool) -> Result<Self, Error> {
        let mut pipes = Self::default();
        let pipe = || pipe_with(PipeFlags::CLOEXEC).map_err(io::Error::from);
        if input {
            let (theirs, ours) = pipe()?;
            pipes.theirs.push(theirs);
            pipes.input = Some(Stream::new(ours)?);
        } else if program {
            pipes.theirs.push(File::open("/dev/null")?.into());
        }
        for end in [&mut pipes.output, &mut pipes.errors] {
            let (ours, theirs) = pipe()?;
            pipes.theirs.push(theirs);
            *end = Some(Stream::new(ours)?);
        }
        Ok(pipes)
    }
}

/// Forwards a client's input and resize events to a terminal.
async fn terminal(stdin: Option<Reader>, mut sizes: Sizes, master: Arc<Stream>) {
    let resizing = async {
        while let Some(size) = sizes.next().await {
            let _ = master.resize(self::size(size));
        }
    };
    tokio::join!(resizing, copy(stdin, &master));
}

async fn input(stdin: Option<Reader>, program: Option<Stream>) {
    if let Some(program) = program {
        copy(stdin, &program).await;
    }
}

async fn copy(stdin: Option<Reader>, to: &Stream) {
    let Some(mut stdin) = stdin else { return };
    let mut buffer = vec![0; 32 << 10];
    while let Ok(length @ 1..) = stdin.read(&mut buffer).await {
        if to.write_all(&buffer[..length]).await.is_err() {
            return;
        }
    }
}

fn size(size: streams::server::Size) -> Size {
    Size {
        rows: size.height,
        columns: size.width,
    }
}
