//! Drives the sending end of a snapshot transfer over channels, with rate limiting.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use faults::TokenBucket;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};

use super::outgoing::{Outgoing, Turn};
use super::{Error, Greeting, Options, Sent, ViewSource, background};

/// The poll interval for a blocked view and for the member's load.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The rate limiter allows a burst of this long at the busy rate.
const SLACK: Duration = Duration::from_millis(50);

/// Sends the state of `source`, and waits until it has arrived. `frames_out` should hold few frames:
/// a chunk or one record each.
///
/// # Errors
/// The transfer has failed. The next one resumes it, unless the receiver restarts.
pub async fn send(
    source: Arc<dyn ViewSource>,
    greeting: Greeting,
    options: Options,
    frames_out: mpsc::Sender<Bytes>,
    frames_in: mpsc::Receiver<Bytes>,
) -> Result<Sent, Error> {
    let outgoing = Outgoing::new(source.clone(), greeting, options.clone());
    background::run("catchup-send", move || {
        Sender {
            outgoing,
            limiter: RateLimiter::new(source, &options),
            options,
            frames_out,
            frames_in,
        }
        .run()
    })
    .await
}

struct Sender {
    outgoing: Outgoing,
    options: Options,
    limiter: RateLimiter,
    frames_out: mpsc::Sender<Bytes>,
    frames_in: mpsc::Receiver<Bytes>,
}

impl Sender {
    async fn run(mut self) -> Result<Sent, Error> {
        loop {
            while let Ok(frame) = self.frames_in.try_recv() {
                self.outgoing.handle_frame(frame)?;
            }
            match self.outgoing.turn()? {
                Turn::Frame(frame) => self.frame(frame).await?,
                Turn::Listen => {
                    let frame = timeout(self.options.stall, self.frames_in.recv()).await;
                    let frame = frame.map_err(|_| Error::Stalled(self.options.stall))?;
                    self.outgoing.handle_frame(frame.ok_or(Error::Broken)?)?;
                }
                Turn::Busy => match timeout(self.options.retry, self.frames_in.recv()).await {
                    Ok(Some(frame)) => self.outgoing.handle_frame(frame)?,
                    Ok(None) => return Err(Error::Broken),
                    Err(_) => {}
                },
                Turn::Done(sent) => return Ok(sent),
            }
        }
    }

    /// Sends a frame once the channel and the rate limit allow. Meanwhile releases the view if it blocks a checkpoint,
    /// and handles a rejection from the receiver.
    async fn frame(&mut self, frame: Bytes) -> Result<(), Error> {
        let deadline = Instant::now() + self.options.stall;
        // The CPU cost depends on the uncompressed size.
        let bytes = self.outgoing.unpacked_len();
        // The channel is cheap to clone, and the permit must not borrow all of this.
        let frames_out = self.frames_out.clone();
        let permit = loop {
            tokio::select! {
                permit = frames_out.reserve() => match permit {
                    Ok(permit) => break permit,
                    Err(_) => return Err(self.receiver_error()),
                },
                Some(frame) = self.frames_in.recv() => self.outgoing.handle_frame(frame)?,
                () = sleep(POLL_INTERVAL) => {
                    self.outgoing.yield_view();
                    if Instant::now() > deadline {
                        return Err(Error::Stalled(self.options.stall));
                    }
                }
            }
        };
        permit.send(frame);
        self.limiter.sent(bytes).await;
        Ok(())
    }

    /// Returns the receiver's error, if it sent one before disconnecting.
    fn receiver_error(&mut self) -> Error {
        while let Ok(frame) = self.frames_in.try_recv() {
            if let Err(error) = self.outgoing.handle_frame(frame) {
                return error;
            }
        }
        Error::Broken
    }
}

/// Limits bytes per second, to a lower rate while the member is busy.
struct RateLimiter {
    source: Arc<dyn ViewSource>,
    options: Options,
    bucket: TokenBucket,
    /// When the member's load was last sampled, and its applied index then.
    sampled_at: Instant,
    applied: u64,
}

impl RateLimiter {
    fn new(source: Arc<dyn ViewSource>, options: &Options) -> Self {
        let now = Instant::now();
        // The member counts as busy until the first sample.
        let rate = options.busy_bytes_per_second.max(1) as f64;
        Self {
            applied: source.applied(),
            source,
            options: options.clone(),
            bucket: TokenBucket::new(rate, rate * SLACK.as_secs_f64(), now.into_std()),
            sampled_at: now,
        }
    }

    /// Waits for the time that these bytes take at the current rate.
    async fn sent(&mut self, bytes: usize) {
        self.sample_load();
        let delay = self.bucket.reserve(bytes as f64, Instant::now().into_std());
        if !delay.is_zero() {
            sleep(delay).await;
        }
    }

    fn sample_load(&mut self) {
        let elapsed = self.sampled_at.elapsed();
        if elapsed < POLL_INTERVAL {
            return;
        }
        let applied = self.source.applied();
        let entries = applied.saturating_sub(self.applied) as f64;
        let rate = match entries >= self.options.busy_entries as f64 * elapsed.as_secs_f64() {
            true => self.options.busy_bytes_per_second,
            false => self.options.bytes_per_second,
        };
        self.applied = applied;
        self.sampled_at = Instant::now();
        self.bucket
            .set_rate(rate.max(1) as f64, self.sampled_at.into_std());
    }
}
