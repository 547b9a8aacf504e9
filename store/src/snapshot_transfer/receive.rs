//! Drives the receiving end of a snapshot transfer over channels.

use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{OwnedMutexGuard, mpsc, watch};
use tokio::time::timeout;

use super::incoming::{FrameOutcome, Incoming};
use super::{Error, Inbox, Received, background};

/// The timeout for an older transfer to end, which takes at most one write and one flush.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(30);
/// The idle timeout. A sender may have to wait for its own checkpoint.
const IDLE_TIMEOUT: Duration = Duration::from_secs(120);

/// Receives a snapshot into the inbox, resuming where the last transfer stopped. Returns when it is durable; the caller
/// then offers it to Raft.
///
/// # Errors
/// The transfer has failed, or a newer one began.
pub async fn receive(
    inbox: &Inbox,
    frames_in: mpsc::Receiver<Bytes>,
    frames_out: mpsc::Sender<Bytes>,
) -> Result<Received, Error> {
    let mut mine = 0;
    inbox.turn.send_modify(|turn| {
        *turn += 1;
        mine = *turn;
    });
    let turn = inbox.turn.subscribe();
    let incoming = timeout(HANDOVER_TIMEOUT, inbox.incoming.clone().lock_owned());
    let incoming = incoming.await.map_err(|_| Error::Busy(HANDOVER_TIMEOUT))?;
    background::run("catchup-receive", move || {
        pump(incoming, (turn, mine), frames_in, frames_out)
    })
    .await
}

async fn pump(
    mut incoming: OwnedMutexGuard<Incoming>,
    (mut turn, mine): (watch::Receiver<u64>, u64),
    mut frames_in: mpsc::Receiver<Bytes>,
    frames_out: mpsc::Sender<Bytes>,
) -> Result<Received, Error> {
    incoming.begin();
    loop {
        let outcome = tokio::select! {
            biased;
            _ = turn.wait_for(|turn| *turn != mine) => Err(Error::Superseded),
            frame = timeout(IDLE_TIMEOUT, frames_in.recv()) => match frame {
                Ok(Some(frame)) => incoming.handle_frame(frame),
                Ok(None) => Err(Error::Broken),
                Err(_) => Err(Error::Stalled(IDLE_TIMEOUT)),
            }
        };
        match outcome {
            Ok(FrameOutcome::Nothing) => {}
            // A disconnected sender is detected at the next receive.
            Ok(FrameOutcome::Reply(reply)) => drop(frames_out.send(reply).await),
            Ok(FrameOutcome::Received(received, verdict)) => {
                let _ = frames_out.send(verdict).await;
                return Ok(*received);
            }
            Err(error) => {
                let _ = frames_out.send(incoming.refusal(&error)).await;
                return Err(error);
            }
        }
    }
}
