//! Body metering for annotations and the access log: the size, and the time between frames.

use std::pin::Pin;
use std::sync::Arc;
use std::task::Context;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Sleep, sleep, timeout};

use super::access_log::Record;
use super::body::BoxError;
use super::limiter::Permit;

#[derive(Default)]
pub(super) struct Meter {
    /// The bytes that a request's body may still have.
    pub(super) remaining: Option<u64>,
    pub(super) upload: Option<Arc<Upload>>,
    /// How long a response's body may keep the proxy waiting.
    pub(super) read_timeout: Option<Duration>,
    waiting: Option<Pin<Box<Sleep>>>,
    pub(super) record: Option<Box<Record>>,
    pub(super) permit: Option<Permit>,
}

/// How far a request's body has been sent.
pub(super) struct Upload(watch::Sender<Stage>);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    WaitingForClient,
    WaitingForEndpoint,
    Sent,
    TooLarge,
}

impl Meter {
    /// Called when the body has no data ready.
    pub(super) fn pending(&mut self, context: &mut Context<'_>) -> Result<(), BoxError> {
        self.enter(Stage::WaitingForClient);
        let timer = self
            .read_timeout
            .map(|it| self.waiting.get_or_insert_with(|| Box::pin(sleep(it))));
        match timer.is_some_and(|it| it.as_mut().poll(context).is_ready()) {
            true => Err("the read timeout has passed".into()),
            false => Ok(()),
        }
    }

    pub(super) fn received(&mut self, bytes: u64, is_end: bool) -> Result<(), BoxError> {
        self.waiting = None;
        if let Some(record) = &mut self.record {
            record.bytes += bytes;
        }
        if self.remaining.is_some_and(|it| it < bytes) {
            self.enter(Stage::TooLarge);
            return Err("the body is too large".into());
        }
        self.remaining = self.remaining.map(|it| it - bytes);
        self.enter(if is_end {
            Stage::Sent
        } else {
            Stage::WaitingForEndpoint
        });
        Ok(())
    }

    fn enter(&self, stage: Stage) {
        if let Some(upload) = &self.upload {
            upload.0.send_replace(stage);
        }
    }
}

impl Upload {
    pub(super) fn new(has_body: bool) -> Arc<Self> {
        Arc::new(Self(watch::Sender::new(if has_body {
            Stage::WaitingForEndpoint
        } else {
            Stage::Sent
        })))
    }

    pub(super) fn is_too_large(&self) -> bool {
        *self.0.borrow() == Stage::TooLarge
    }

    /// Completes when the endpoint has taken nothing for `send`, or has had the whole request for `read`.
    pub(super) async fn timed_out(&self, send: Option<Duration>, read: Option<Duration>) {
        let mut stages = self.0.subscribe();
        loop {
            let limit = match *stages.borrow_and_update() {
                Stage::WaitingForEndpoint => send,
                Stage::Sent => read,
                Stage::WaitingForClient | Stage::TooLarge => None,
            };
            if timeout(limit.unwrap_or(Duration::MAX), stages.changed())
                .await
                .is_err()
            {
                return;
            }
        }
    }
}
