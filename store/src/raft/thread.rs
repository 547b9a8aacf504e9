//! Starts the Raft threads: one for the driver ([`super::engine`]) and one for the WAL writer.
//!
//! ```text
//! propose, read ──Event──▶ driver ──Job──▶ wal
//!                            ▲  │            │
//!                            └──┼─Persisted──┘
//!                               └──Task──▶ apply
//! ```

use std::collections::VecDeque;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::apply_task::Task;
use super::driver::{Driver, Event, Settings};
use super::engine::{Engine, Rounds};
use super::fast_path::FastPath;
use super::log::Boot;
use super::persist::Persister;
use super::{Handle, Link, Outbox};
use crate::combining_queue::CombiningQueue;
use crate::metrics::Metrics;
use crate::responder::Responder;
use crate::wal::Wal;

/// The running threads.
pub(crate) struct Started {
    /// The handle to the driver.
    pub(crate) handle: Handle,
    /// Ends when the driver does.
    pub(crate) driver: JoinHandle<()>,
    /// Ends when the WAL's thread does; an error there must stop the member.
    pub(crate) persister: JoinHandle<Result<(), crate::wal::Error>>,
}

/// The inputs of the Raft threads.
pub struct Start {
    /// The Raft settings.
    pub settings: Settings,
    /// `--heartbeat-interval`.
    pub tick: Duration,
    /// The write-ahead log.
    pub wal: Wal,
    /// The apply queue, which receives committed entries and confirmed reads.
    pub apply_queue: Arc<CombiningQueue<Task>>,
    /// The peer transport.
    pub outbox: Arc<dyn Outbox>,
    /// Delivers results to waiting requests.
    pub responder: Responder,
    /// The member's metrics.
    pub metrics: Arc<Metrics>,
    /// Fires when the WAL cannot be written any more.
    pub failed: tokio::sync::oneshot::Sender<()>,
}

/// Starts both threads from the recovered state. `link` has what is already known about the member's disk.
///
/// # Errors
/// Raft rejects the settings, or a thread cannot be started.
pub(crate) fn start(start: Start, boot: &Boot, link: Link) -> std::io::Result<Started> {
    let Start {
        settings,
        tick,
        wal,
        apply_queue,
        outbox,
        responder,
        metrics,
        failed,
    } = start;
    let link = Arc::new(link);
    link.disk_space.is_wal_low.set(wal.space_is_low());
    link.set_applied(boot.applied.0, boot.applied.1);
    let (log, jobs) = CombiningQueue::new();
    let fast_path = FastPath::new(link.clone(), metrics.clone());
    let (engine, inbox) = Engine::new(log.clone(), fast_path, apply_queue.clone());
    let engine = Arc::new(engine);
    let driver =
        Driver::new(settings, boot, Some(Arc::new(wal.reader()))).map_err(std::io::Error::other)?;
    let error = Arc::new(Mutex::new(None));
    let persister = Persister {
        wal,
        jobs,
        engine: engine.clone(),
        link: link.clone(),
        metrics,
        error: error.clone(),
        taken: VecDeque::new(),
        wrote: Instant::now(),
        rejected: None,
        warned: None,
    };
    let at = log.clone();
    let persister = std::thread::Builder::new()
        .name("wal".into())
        .spawn(move || {
            at.work(Box::new(persister));
            let Some(error) = error.lock().take() else {
                return Ok(());
            };
            tracing::error!(%error, "WAL is no longer writable");
            // The receiver is dropped if the member is already stopping.
            let _ = failed.send(());
            Err(error)
        })?;
    let handle = Handle {
        engine: engine.clone(),
        link: link.clone(),
    };
    // A sole voter campaigns without waiting for an election timeout.
    if boot.conf.is_sole_voter(settings.id) {
        engine.push(Event::Campaign);
    }
    let now = Instant::now();
    let rounds = Rounds {
        driver,
        inbox,
        log,
        apply_queue,
        outbox,
        responder,
        link,
        tick,
        next_tick: now + tick,
        quiet_at: None,
        was_commit_unsent: false,
        gathering_until: None,
        thread_until: now,
    };
    let driver = std::thread::Builder::new()
        .name("raft".into())
        .spawn(move || engine.run(rounds))?;
    Ok(Started {
        handle,
        driver,
        persister,
    })
}
