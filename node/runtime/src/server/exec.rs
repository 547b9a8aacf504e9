//! CRI `ExecSync`: runs a command in a container and collects its output.

use std::fs::File;
use std::os::fd::OwnedFd;
use std::time::Duration;

use proto::cri::{ExecSyncRequest, ExecSyncResponse};
use rustix::pipe::{PipeFlags, pipe_with};
use tokio::sync::{Semaphore, SemaphorePermit};

use super::{Error, Runtime, State, shim};
use crate::message::{Ended, Kill, Request, Started};
use crate::stream::Stream;

/// The limit on each output stream of a command; the rest is discarded.
const OUTPUT_MAX: usize = 16 << 20;
/// Every stream may keep this much. The kubelet uses 10 KiB of a probe's output.
const PIECE: usize = 64 << 10;
/// The further pieces that all streams share. This memory is outside the pods' limits.
static PIECES: Semaphore = Semaphore::const_new(4 * OUTPUT_MAX / PIECE);

/// How long to drain the output of an exited command, if other processes keep it open.
pub(super) const DRAIN_MAX: Duration = Duration::from_secs(10);

/// The same for probes and hooks. It does not count towards their timeout.
const SYNC_DRAIN_MAX: Duration = Duration::from_secs(1);

impl Runtime {
    /// Runs a command and returns its output.
    pub(super) async fn exec_sync(
        &self,
        request: ExecSyncRequest,
    ) -> Result<ExecSyncResponse, Error> {
        let (id, pod) = self.running(&request.container_id)?;
        let (output, output_end) = pipe()?;
        let (errors, errors_end) = pipe()?;
        let command = Request::Exec {
            container: id,
            command: request.cmd,
            terminal: false,
        };
        let streams = [File::open("/dev/null")?.into(), output_end, errors_end];
        let channel = shim::send_request(&self.paths.state(&pod), &command, &streams).await?;
        drop(streams);
        let run = async {
            match channel.receive::<Started>().await? {
                Some((Ok(_), _)) => {}
                Some((Err(text), _)) => {
                    return Err(Error::failed(format!(
                        "failed to exec in container: {text}"
                    )));
                }
                None => return Err(Error::failed("shim closed the connection")),
            }
            match channel.receive::<Ended>().await? {
                Some((Ended(code), _)) => Ok(code),
                None => Err(Error::failed("shim closed the connection")),
            }
        };
        let exited = async {
            let Ok(seconds @ 1..) = u64::try_from(request.timeout) else {
                return run.await;
            };
            if let Ok(result) = tokio::time::timeout(Duration::from_secs(seconds), run).await {
                return result;
            }
            // The shim has closed the connection if the command has exited just now.
            _ = channel.send(&Kill, &[]).await;
            Err(Error::deadline_exceeded(format!(
                "failed to exec in container: timeout {seconds}s exceeded: context deadline exceeded"
            )))
        };
        let (mut stdout, mut stderr) = (Output::default(), Output::default());
        let exit_code = {
            let drained =
                async { tokio::join!(read(&output, &mut stdout), read(&errors, &mut stderr)) };
            tokio::pin!(drained, exited);
            tokio::select! {
                _ = &mut drained => exited.await?,
                code = &mut exited => {
                    let code = code?;
                    _ = tokio::time::timeout(SYNC_DRAIN_MAX, drained).await;
                    code
                }
            }
        };
        // A program that a hook has left in the background dies of SIGPIPE if it writes to a closed pipe.
        tokio::spawn(tokio::time::timeout(DRAIN_MAX, async move {
            tokio::join!(discard(output), discard(errors))
        }));
        Ok(ExecSyncResponse {
            stdout: stdout.bytes.into(),
            stderr: stderr.bytes.into(),
            exit_code,
        })
    }

    /// The full IDs of a running container and its pod.
    pub(super) fn running(&self, id: &str) -> Result<(String, String), Error> {
        let container = self.container(id)?;
        let record = container.record.lock();
        match &*container.state.borrow() {
            State::Running(_) => Ok((record.id.clone(), record.pod.clone())),
            State::Created => Err(Error::failed("container is in CONTAINER_CREATED state")),
            State::Ended(..) => Err(Error::failed("container is in CONTAINER_EXITED state")),
        }
    }
}

/// Creates a pipe: the server's read end, and the process's write end.
fn pipe() -> Result<(Stream, OwnedFd), Error> {
    let (read, write) = pipe_with(PipeFlags::CLOEXEC).map_err(std::io::Error::from)?;
    Ok((Stream::new(read)?, write))
}

/// The beginning of a stream.
#[derive(Default)]
struct Output {
    bytes: Vec<u8>,
    held: Vec<SemaphorePermit<'static>>,
}

async fn read(stream: &Stream, all: &mut Output) {
    let (mut buffer, mut limit) = (vec![0; 16 << 10], OUTPUT_MAX);
    while let Ok(length @ 1..) = stream.read(&mut buffer).await {
        let length = length.min(limit - all.bytes.len());
        if all.bytes.len() + length > (all.held.len() + 1) * PIECE {
            let Ok(permit) = PIECES.try_acquire() else {
                limit = all.bytes.len();
                continue;
            };
            all.held.push(permit);
        }
        all.bytes.extend_from_slice(&buffer[..length]);
    }
}

async fn discard(stream: Stream) {
    while let Ok(1..) = stream.read(&mut [0; 4 << 10]).await {}
}
