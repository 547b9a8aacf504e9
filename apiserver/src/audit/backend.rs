//! An audit backend: a bounded queue, and a worker that writes its events in batches to a log or a webhook.

use std::borrow::Cow;
use std::io::Write as _;
use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use faults::{FailureLog, TokenBucket};
use osutil::log_file::{LogFile, Rotation};
use parking_lot::Mutex;
use prometheus::{IntCounter, IntCounterVec};
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::{Instant, sleep, timeout_at};

use super::event::{Event, Format};
use crate::config_file::ConfigError;
use crate::flags::audit::{AuditFlags, Delivery, Mode};
use crate::webhook::{CallError, Client};

/// The most bytes that wait in batch mode, however few events they are. Further events are dropped.
const BUFFER_BYTES: usize = 256 * 1024 * 1024;
/// The most bytes of a batch without truncation. A single event may be larger.
const BATCH_BYTES: usize = 16 * 1024 * 1024;
/// The queue and batch size in the blocking modes, where a full queue makes requests wait.
const BLOCKING_EVENTS: usize = 1024;
const WEBHOOK_TIMEOUT: Duration = Duration::from_secs(30);
const WEBHOOK_ATTEMPTS: usize = 5;
/// Caps the waits that flags set, which could otherwise overflow an `Instant`.
const WAIT_MAX: Duration = Duration::from_secs(24 * 60 * 60);

/// Resolves when an event has been handled, to false if its request must fail. Dropping it does not lose the event.
pub(super) type Pending = Pin<Box<dyn Future<Output = bool> + Send>>;

pub(super) enum Output {
    /// A file, or else standard output.
    Log(Option<Arc<Mutex<LogFile>>>, Format),
    /// A webhook, and the delay before the first retry.
    Webhook(Box<Client>, Duration),
}

#[derive(Debug, thiserror::Error)]
enum WriteError {
    #[error(transparent)]
    Log(#[from] std::io::Error),
    #[error(transparent)]
    Task(#[from] tokio::task::JoinError),
    #[error(transparent)]
    Webhook(CallError),
}

pub(super) struct Backend {
    name: &'static str,
    format: Format,
    delivery: Delivery,
    queue: mpsc::Sender<Item>,
    buffer: Arc<Semaphore>,
    lost: IntCounter,
    failures: FailureLog,
}

#[derive(Default)]
struct Item {
    /// Empty in a request to flush.
    event: Vec<u8>,
    written: Option<oneshot::Sender<bool>>,
    /// Its share of [`BUFFER_BYTES`].
    buffer: Option<OwnedSemaphorePermit>,
}

impl Backend {
    /// Starts the worker, which ends when the backend is dropped.
    pub(super) fn start(
        output: Output,
        mut delivery: Delivery,
        lost: &IntCounterVec,
    ) -> Result<Self, ConfigError> {
        let (name, format) = match &output {
            Output::Log(_, format) => ("log", *format),
            Output::Webhook(..) => ("webhook", Format::Item),
        };
        if delivery.mode != Mode::Batch {
            (delivery.buffer_size, delivery.max_size) = (BLOCKING_EVENTS, BLOCKING_EVENTS);
            (delivery.max_wait, delivery.throttle) = (Duration::ZERO, None);
        }
        validate(name, &delivery)?;
        let (queue, items) = mpsc::channel(delivery.buffer_size);
        let lost = lost.with_label_values(&[name]);
        tokio::spawn(work(name, output, delivery.clone(), items, lost.clone()));
        Ok(Self {
            name,
            format,
            delivery,
            queue,
            buffer: Arc::new(Semaphore::new(BUFFER_BYTES)),
            lost,
            failures: FailureLog::default(),
        })
    }

    /// Queues an event. In a blocking mode, returns what to wait for.
    pub(super) fn submit(&self, event: &Event) -> Option<Pending> {
        let Some(event) = self.encode(event) else {
            self.lose("the event is too large even after truncating");
            return None;
        };
        let mut item = Item {
            event,
            ..Item::default()
        };
        if self.delivery.mode == Mode::Batch {
            let bytes = u32::try_from(item.event.len()).unwrap_or(u32::MAX);
            item.buffer = self.buffer.clone().try_acquire_many_owned(bytes).ok();
            if item.buffer.is_none() || self.queue.try_send(item).is_err() {
                self.lose("the buffer is full");
            }
            return None;
        }
        let (written, outcome) = oneshot::channel();
        item.written = Some(written);
        if let Err(TrySendError::Full(item)) = self.queue.try_send(item)
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            // A backend that hangs must not collect the events of requests that have long timed out.
            let (queue, lost) = (self.queue.clone(), self.lost.clone());
            runtime.spawn(async move {
                if queue.send_timeout(item, WEBHOOK_TIMEOUT).await.is_err() {
                    lost.inc();
                }
            });
        }
        let is_strict = self.delivery.mode == Mode::BlockingStrict;
        Some(Box::pin(
            async move { outcome.await == Ok(true) || !is_strict },
        ))
    }

    /// Waits until the events queued so far have been handled.
    pub(super) async fn flush(&self) {
        let (written, outcome) = oneshot::channel();
        let item = Item {
            written: Some(written),
            ..Item::default()
        };
        if self.queue.send(item).await.is_ok() {
            // The worker has logged a failure.
            let _ = outcome.await;
        }
    }

    fn encode(&self, event: &Event) -> Option<Vec<u8>> {
        let limit = self.delivery.truncate.map_or(usize::MAX, |it| it.0);
        let mut event = Cow::Borrowed(event);
        loop {
            let bytes = event.encode(self.format);
            if bytes.len() <= limit {
                return Some(bytes);
            }
            let event = event.to_mut();
            let objects = [event.request_object.take(), event.response_object.take()];
            if objects.iter().all(Option::is_none) {
                return None;
            }
            event.mark_truncated();
        }
    }

    fn lose(&self, cause: &str) {
        self.lost.inc();
        self.failures.warn("queue an audit event", self.name, cause);
    }
}

impl Output {
    pub(super) fn log(path: &str, flags: &AuditFlags) -> Result<Self, ConfigError> {
        let format = match &*flags.audit_log_format {
            "legacy" => Format::Legacy,
            _ => Format::Json,
        };
        if path == "-" {
            return Ok(Self::Log(None, format));
        }
        let rotation = Rotation {
            max_bytes: u64::from(flags.audit_log_maxsize) * 1024 * 1024,
            max_days: flags.audit_log_maxage,
            max_backups: flags.audit_log_maxbackup,
            compress: flags.audit_log_compress,
            local_time: false,
        };
        let file = LogFile::open(Path::new(path), rotation, 0o600);
        let file = file.map_err(|error| {
            ConfigError::context(format!("failed to open audit log {path}"), error)
        })?;
        Ok(Self::Log(Some(Arc::new(Mutex::new(file))), format))
    }

    pub(super) fn webhook(kubeconfig: &Path, backoff: Duration) -> Result<Self, ConfigError> {
        let client = Client::from_kubeconfig(kubeconfig);
        let client =
            client.map_err(|error| ConfigError::context("initializing audit webhook", error))?;
        Ok(Self::Webhook(Box::new(client), backoff.min(WAIT_MAX)))
    }

    async fn write(&self, events: Vec<Vec<u8>>) -> Result<(), WriteError> {
        match self {
            Self::Log(file, _) => {
                let file = file.clone();
                let writing = tokio::task::spawn_blocking(move || {
                    events.iter().try_for_each(|line| match &file {
                        Some(file) => file.lock().append(line),
                        None => std::io::stdout().write_all(line),
                    })
                });
                Ok(writing.await??)
            }
            Self::Webhook(client, backoff) => {
                const LIST: &[u8] =
                    br#"{"kind":"EventList","apiVersion":"audit.k8s.io/v1","metadata":{},"items":["#;
                let body = Bytes::from([LIST, &events.join(&b',')[..], b"]}\n"].concat());
                let (mut delay, mut attempts) = (*backoff, 1);
                loop {
                    match client.post(body.clone(), WEBHOOK_TIMEOUT).await {
                        Err(_) if attempts < WEBHOOK_ATTEMPTS => {}
                        outcome => return outcome.map(drop).map_err(WriteError::Webhook),
                    }
                    sleep(delay).await;
                    (delay, attempts) = (delay.mul_f64(1.5), attempts + 1);
                }
            }
        }
    }
}

fn validate(name: &str, delivery: &Delivery) -> Result<(), ConfigError> {
    let (qps, burst) = delivery.throttle.unwrap_or((1.0, 1));
    let (event_bytes, batch_bytes) = delivery.truncate.unwrap_or((1, 1));
    for (kind, what, value) in [
        ("batch", "buffer size", delivery.buffer_size as f64),
        ("batch", "max batch size", delivery.max_size as f64),
        ("batch", "throttle QPS", qps),
        ("batch", "throttle burst", f64::from(burst)),
        ("truncate", "max event size", event_bytes as f64),
    ] {
        if value.is_nan() || value <= 0.0 {
            return Err(format!(
                "invalid audit {kind} {name} {what} {value}, must be a positive number"
            )
            .into());
        }
    }
    if batch_bytes < event_bytes {
        return Err(format!(
            "invalid audit truncate {name} max batch size {batch_bytes}, must be greater than max event size ({event_bytes})"
        ).into());
    }
    Ok(())
}

async fn work(
    name: &str,
    output: Output,
    delivery: Delivery,
    mut items: mpsc::Receiver<Item>,
    lost: IntCounter,
) {
    let failures = FailureLog::default();
    let now = || Instant::now().into_std();
    let bucket = |(rate, burst): (f64, u32)| TokenBucket::new(rate, burst.into(), now());
    let mut throttle = delivery.throttle.map(bucket);
    let mut carried = None;
    loop {
        let mut batch = next_batch(&delivery, &mut items, &mut carried).await;
        if batch.is_empty() {
            return;
        }
        let mut events = Vec::new();
        for item in batch.iter_mut().filter(|item| !item.event.is_empty()) {
            events.push(std::mem::take(&mut item.event));
        }
        let (count, mut is_written) = (events.len() as u64, true);
        if count > 0 {
            let delay = throttle.as_mut().map(|it| it.reserve(1.0, now()));
            if let Some(delay) = delay.filter(|it| !it.is_zero()) {
                sleep(delay.min(WAIT_MAX)).await;
            }
            if let Err(error) = output.write(events).await {
                is_written = false;
                lost.inc_by(count);
                failures.warn("write audit events", name, error);
            }
        }
        for written in batch.into_iter().filter_map(|item| item.written) {
            // Its request may have ended.
            let _ = written.send(is_written);
        }
    }
}

/// Collects a batch, which is empty only if the queue is closed. An item that does not fit is `carried` to the next.
async fn next_batch(
    delivery: &Delivery,
    items: &mut mpsc::Receiver<Item>,
    carried: &mut Option<Item>,
) -> Vec<Item> {
    let mut next = match carried.take() {
        None => items.recv().await,
        carried => carried,
    };
    let deadline = Instant::now() + delivery.max_wait.min(WAIT_MAX);
    let max_bytes = delivery.truncate.map_or(BATCH_BYTES, |it| it.1);
    let (mut batch, mut bytes) = (Vec::new(), 0);
    while let Some(item) = next {
        bytes += item.event.len();
        if bytes > max_bytes && !batch.is_empty() {
            *carried = Some(item);
            break;
        }
        let is_flush = item.event.is_empty();
        batch.push(item);
        next = if is_flush || batch.len() >= delivery.max_size {
            None
        } else if delivery.max_wait.is_zero() {
            items.try_recv().ok()
        } else {
            timeout_at(deadline, items.recv()).await.ok().flatten()
        };
    }
    batch
}
