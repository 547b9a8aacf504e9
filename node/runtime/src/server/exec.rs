//! CRI `ExecSync`: runs a command in a container and collects its output.

use std::fs::File;
use std::os::fd::OwnedFd;
use std::time::Duration;

use proto::cri::{ExecSyncRequest, ExecSyncResponse};
use rustix::pipe::{PipeFlags, pipe_with};

use super::{Error, Runtime, State, shim};
use crate::message::{Ended, Kill, Request, Started};
use crate::stream::Stream;

/// What is kept of each output of a command; the rest is read and forgotten.
const OUTPUT_MAX: usize = 16 << 20;

/// How long the output of a command is waited for that has ended, if others still hold it.
pub(super) const DRAIN_MAX: Duration = Duration::from_secs(10);

impl Runtime {
    /// Runs a command and returns what it has written.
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
            let ended = async { channel.receive::<Ended>().await };
            let drained = async { tokio::join!(read(&output), read(&errors)) };
            tokio::pin!(drained);
            tokio::pin!(ended);
            let (code, (stdout, stderr)) = tokio::select! {
                read = &mut drained => (ended.await?, read),
                code = &mut ended => {
                    let rest = tokio::time::timeout(DRAIN_MAX, drained).await;
                    (code?, rest.unwrap_or_default())
                }
            };
            let Some((Ended(exit_code), _)) = code else {
                return Err(Error::failed("shim closed the connection"));
            };
            Ok(ExecSyncResponse {
                stdout: stdout.into(),
                stderr: stderr.into(),
                exit_code,
            })
        };
        let Ok(seconds @ 1..) = u64::try_from(request.timeout) else {
            return run.await;
        };
        match tokio::time::timeout(Duration::from_secs(seconds), run).await {
            Ok(result) => result,
            Err(_) => {
                channel.send(&Kill, &[]).await?;
                let text = format!(
                    "failed to exec in container: timeout {seconds}s exceeded: context deadline exceeded"
                );
                Err(Error::late(text))
            }
        }
    }

    /// The full ids of a container that runs, and of its pod.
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

/// A pipe: what is read here, and the end for a program.
fn pipe() -> Result<(Stream, OwnedFd), Error> {
    let (read, write) = pipe_with(PipeFlags::CLOEXEC).map_err(std::io::Error::from)?;
    Ok((Stream::new(read)?, write))
}

async fn read(stream: &Stream) -> Vec<u8> {
    let (mut all, mut buffer) = (Vec::new(), vec![0; 16 << 10]);
    while let Ok(length @ 1..) = stream.read(&mut buffer).await {
        let room = OUTPUT_MAX - all.len();
        all.extend_from_slice(&buffer[..length.min(room)]);
    }
    all
}
