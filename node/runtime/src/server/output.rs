//! The delivery of a program's output to the client of an exec or attach session.
//!
//! A slow client loses nothing that a fast one would get: no timeout runs while the client holds the output up.

use std::pin::pin;
use std::time::Duration;

use tokio::io::{AsyncWrite, AsyncWriteExt as _};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::stream::Stream;

const BUFFER_BYTES: usize = 32 << 10;
/// The most that a shim, or a program without privileges, can leave in a pipe.
const MAX_PIPE_BYTES: usize = 4 << 20;
/// The pause between reads of output that has lost its client, which keeps a program like `yes` from taking a CPU.
const DISCARD_INTERVAL: Duration = Duration::from_millis(10);
/// A program that has lost its client may write this much more, so that it can finish. Then it blocks, as with containerd.
const ORPHAN_BYTES: usize = 16 << 20;

/// The state that the output streams of one session share.
#[derive(Default)]
pub(super) struct Delivery {
    cut_off: CancellationToken,
    /// The number of streams that wait for the client.
    blocked: watch::Sender<usize>,
}

impl Delivery {
    /// Copies a stream to its end. Unwanted output is still read, so that the program does not block.
    pub(super) async fn copy(
        &self,
        program: Option<&Stream>,
        mut client: Option<impl AsyncWrite + Unpin>,
    ) {
        let Some(program) = program else { return };
        let mut buffer = vec![0; BUFFER_BYTES];
        let mut late_bytes = 0;
        while late_bytes < MAX_PIPE_BYTES {
            let read = match self
                .cut_off
                .run_until_cancelled(program.read(&mut buffer))
                .await
            {
                Some(read) => read,
                None => program.read_now(&mut buffer),
            };
            let Ok(length @ 1..) = read else { return };
            if self.cut_off.is_cancelled() {
                late_bytes += length;
            }
            if let Some(client) = &mut client
                && self
                    .track(client.write_all(&buffer[..length]))
                    .await
                    .is_err()
            {
                let discarded = discard(program, ORPHAN_BYTES);
                self.cut_off.run_until_cancelled(discarded).await;
                return;
            }
        }
    }

    /// Makes each copy end once it has delivered what the program has already written.
    pub(super) fn cut_off(&self) {
        self.cut_off.cancel();
    }

    /// Waits for the copies, and cuts them off once the client has kept up with them for `timeout`.
    pub(super) async fn finish(&self, mut copies: impl Future + Unpin, timeout: Duration) {
        let mut blocked = self.blocked.subscribe();
        loop {
            let is_blocked = *blocked.borrow_and_update() > 0;
            tokio::select! {
                _ = &mut copies => return,
                _ = blocked.changed() => {}
                () = tokio::time::sleep(timeout), if !is_blocked => break,
            }
        }
        self.cut_off();
        copies.await;
    }

    /// Counts a write as blocked for as long as it waits.
    async fn track<T>(&self, write: impl Future<Output = T>) -> T {
        let mut write = pin!(write);
        if let Some(result) = futures::future::poll_immediate(&mut write).await {
            return result;
        }
        self.blocked.send_modify(|count| *count += 1);
        let result = write.await;
        self.blocked.send_modify(|count| *count -= 1);
        result
    }
}

/// Reads a stream that has no client to its end, or about `limit` bytes of it.
pub(super) async fn discard(program: &Stream, mut limit: usize) {
    let mut buffer = vec![0; BUFFER_BYTES];
    while limit > 0
        && let Ok(length @ 1..) = program.read(&mut buffer).await
    {
        limit = limit.saturating_sub(length);
        tokio::time::sleep(DISCARD_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests;
