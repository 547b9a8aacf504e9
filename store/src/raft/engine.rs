//! Raft event loop: runs the driver on a dedicated thread, or inline on the thread that submits an event.
//!
//! Waking a thread takes longer than most driver rounds, and a read in a cluster would wait for six wakeups. So with
//! few requests in flight, the submitter runs the round itself unless one is already running, and the thread handles
//! ticks. Under load all events go to the thread: they accumulate during a round, so many requests share one round, one
//! append and one message.
//!
//! ```text
//! propose, read, another member's message, the WAL ──event──▶ queue ──▶ round, here or on the thread
//! ```
//!
//! The queue itself is unbounded, but its inputs are not: at most [`crate::propose::PROPOSALS_MAX`] proposals are in
//! flight, and as many reads as the connections have streams. Each passes through it once.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering, fence};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, OnceLock};
use std::thread::Thread;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;

use super::apply_task::Task;
use super::driver::{Driver, Event};
use super::fast_path::FastPath;
use super::persist::Job;
use super::{Link, Outbox};
use crate::combining_queue::CombiningQueue;
use crate::responder::Responder;

/// The maximum number of events per round, which bounds one WAL append.
const EVENTS_PER_ROUND_MAX: usize = 4_096;

/// How long the leader waits for further entries to carry the commit index before it broadcasts the index alone.
pub const QUIET: Duration = Duration::from_millis(1);

/// The batching delay of reads under load.
pub const GATHER: Duration = Duration::from_millis(2);

/// With more requests in flight, rounds run only on the Raft thread.
const INLINE_IN_FLIGHT_MAX: usize = 4;
/// The same for a sole voter, whose rounds send nothing.
const SOLE_INLINE_IN_FLIGHT_MAX: usize = 32;

/// The maximum number of rounds that one caller runs inline, since other threads may keep adding events.
const ROUNDS_MAX: usize = 4;

/// The Raft event queue, and the lock under which any thread may run a round.
pub(super) struct Engine {
    events: Sender<Event>,
    /// The number of unprocessed events.
    queued: AtomicUsize,
    /// The number of this member's requests in flight.
    in_flight: AtomicUsize,
    /// Whether a sole voter's WAL is being written. A round follows that, and none before it could start another write.
    is_writing: AtomicBool,
    /// Whether a new read would wait for a response or a timer, which brings a round with it.
    are_reads_held: AtomicBool,
    /// `None` once the member stops.
    rounds: Mutex<Option<Rounds>>,
    thread: OnceLock<Thread>,
    /// The WAL writer's queue.
    pub(super) log: Arc<CombiningQueue<Job>>,
    /// Decides whether the WAL is written inline.
    pub(super) fast_path: FastPath,
    /// The apply loop's queue.
    pub(super) apply_queue: Arc<CombiningQueue<Task>>,
}

impl Engine {
    /// Creates an engine without a driver yet.
    pub(super) fn new(
        log: Arc<CombiningQueue<Job>>,
        fast_path: FastPath,
        apply_queue: Arc<CombiningQueue<Task>>,
    ) -> (Self, Receiver<Event>) {
        let (events, inbox) = channel();
        let engine = Self {
            events,
            queued: AtomicUsize::new(0),
            in_flight: AtomicUsize::new(0),
            is_writing: AtomicBool::new(false),
            are_reads_held: AtomicBool::new(false),
            rounds: Mutex::new(None),
            thread: OnceLock::new(),
            log,
            fast_path,
            apply_queue,
        };
        (engine, inbox)
    }

    /// Queues an event without triggering a round.
    pub(super) fn push(&self, event: Event) {
        self.queued.fetch_add(1, Ordering::SeqCst);
        if self.events.send(event).is_err() {
            // The driver has stopped.
            self.queued.fetch_sub(1, Ordering::SeqCst);
        }
    }

    /// Queues an event and wakes the Raft thread.
    pub(super) fn push_and_wake(&self, event: Event) {
        self.push(event);
        self.wake();
    }

    /// Queues an event and processes it inline, unless the member is busy.
    pub(super) fn push_and_run(&self, event: Event) {
        self.push(event);
        self.run_queued();
    }

    fn run_queued(&self) {
        if self.is_writing.load(Ordering::SeqCst) {
            return;
        }
        match self.is_busy() {
            false => self.run_inline(),
            true => self.wake(),
        }
        if !self.log.is_empty() {
            match self.fast_path.should_write_inline() {
                true => self.log.run_inline(),
                false => self.log.wake(),
            }
        }
        self.apply_queue.wake();
    }

    /// Queues a read, and causes a round unless that could not start a ReadIndex request.
    pub(super) fn push_read(&self, read: Event) {
        self.push(read);
        if !self.are_reads_held.load(Ordering::SeqCst) {
            self.run_queued();
        }
    }

    /// Enqueues events from a thread that may block: small batches are also written and applied on it.
    pub(super) fn push_and_run_blocking(&self, events: impl Iterator<Item = Event>) {
        events.for_each(|event| self.push(event));
        if self.is_busy() {
            return self.wake();
        }
        self.run_inline();
        match self.fast_path.should_write_on_peer_thread() {
            true => self.log.run_inline(),
            false => self.log.wake(),
        }
        self.apply_queue.run_inline();
    }

    /// Runs a write of the WAL. Afterwards the caller must cause a round, for the events that have waited.
    pub(super) fn while_writing<T>(&self, write: impl FnOnce() -> T) -> T {
        let is_sole = self.fast_path.is_sole_voter();
        self.is_writing.store(is_sole, Ordering::SeqCst);
        let written = write();
        self.is_writing.store(false, Ordering::SeqCst);
        written
    }

    /// Reports entries as durable. With few requests in flight, the entries that this commits are
    /// also applied on this thread. The caller checks for more to write afterwards.
    pub(super) fn persisted(&self, event: Event) {
        self.push(event);
        match self.is_busy() {
            false => {
                self.run_inline();
                self.apply_queue.run_inline();
            }
            true => self.wake(),
        }
    }

    /// Whether this member has many requests in flight.
    pub(super) fn is_busy(&self) -> bool {
        let max = match self.fast_path.is_sole_voter() {
            true => SOLE_INLINE_IN_FLIGHT_MAX,
            false => INLINE_IN_FLIGHT_MAX,
        };
        self.in_flight.load(Ordering::Relaxed) > max
    }

    /// Wakes the Raft thread.
    pub(super) fn wake(&self) {
        if let Some(thread) = self.thread.get() {
            thread.unpark();
        }
    }

    fn run_inline(&self) {
        for _ in 0..ROUNDS_MAX {
            // The lock holder rechecks the queue after its round.
            let Some(mut rounds) = self.rounds.try_lock() else {
                return;
            };
            let Some(running) = rounds.as_mut() else {
                return;
            };
            let is_alive = self.round(running);
            let is_thread_late = is_alive && running.is_due_before_thread();
            if !is_alive {
                *rounds = None;
            }
            drop(rounds);
            if is_thread_late {
                self.wake();
            }
            if !self.is_more() {
                return;
            }
        }
        self.wake();
    }

    /// Whether events are queued. Must be checked after unlocking, since producers that found the lock held rely on its
    /// holder.
    fn is_more(&self) -> bool {
        fence(Ordering::SeqCst);
        self.queued.load(Ordering::SeqCst) > 0
    }

    /// Runs one round. Returns false once the member has stopped.
    fn round(&self, rounds: &mut Rounds) -> bool {
        let is_alive = rounds.run(&self.queued);
        let in_flight = rounds.driver.in_flight();
        self.in_flight.store(in_flight, Ordering::Relaxed);
        let are_held = rounds.gathering_until.is_some() || rounds.driver.awaits_read_index();
        self.are_reads_held.store(are_held, Ordering::SeqCst);
        is_alive
    }

    /// The Raft thread's loop: runs rounds until the member stops.
    pub(super) fn run(&self, rounds: Rounds) {
        // Events pushed before this wait for the first round.
        let _ = self.thread.set(std::thread::current());
        *self.rounds.lock() = Some(rounds);
        loop {
            let mut rounds = self.rounds.lock();
            let Some(running) = rounds.as_mut() else {
                return;
            };
            let is_over = running.link.is_stopping.load(Ordering::Acquire);
            if is_over || !self.round(running) {
                // Dropping the driver fails all waiters.
                *rounds = None;
                return;
            }
            let wait = running.thread_waits();
            drop(rounds);
            self.log.wake();
            self.apply_queue.wake();
            if !self.is_more() {
                std::thread::park_timeout(wait);
            }
        }
    }
}

/// The driver and the components that execute its actions.
pub(super) struct Rounds {
    pub(super) driver: Driver,
    pub(super) inbox: Receiver<Event>,
    pub(super) log: Arc<CombiningQueue<Job>>,
    pub(super) apply_queue: Arc<CombiningQueue<Task>>,
    pub(super) outbox: Arc<dyn Outbox>,
    pub(super) responder: Responder,
    pub(super) link: Arc<Link>,
    /// `--heartbeat-interval`.
    pub(super) tick: Duration,
    pub(super) next_tick: Instant,
    /// When the commit index is broadcast, unless new entries carry it first.
    pub(super) quiet_at: Option<Instant>,
    /// Whether that was set since the thread last went to sleep.
    pub(super) was_commit_unsent: bool,
    /// The end of the reads' batching delay.
    pub(super) gathering_until: Option<Instant>,
    /// Until when the thread sleeps.
    pub(super) thread_until: Instant,
}

impl Rounds {
    fn due(&self) -> Instant {
        let others = [self.quiet_at, self.gathering_until];
        others
            .into_iter()
            .flatten()
            .fold(self.next_tick, Instant::min)
    }

    fn is_due_before_thread(&mut self) -> bool {
        let due = self.due();
        let is_before = due < self.thread_until;
        if is_before {
            self.thread_until = due;
        }
        is_before
    }

    fn thread_waits(&mut self) -> Duration {
        let now = Instant::now();
        self.thread_until = self.due();
        // While commits keep arriving, the thread polls instead of being woken for each.
        if std::mem::take(&mut self.was_commit_unsent) {
            self.thread_until = self.thread_until.min(now + QUIET);
        }
        self.thread_until.saturating_duration_since(now)
    }

    /// Processes queued events and expired timers. Returns false once the member has stopped.
    fn run(&mut self, queued: &AtomicUsize) -> bool {
        let mut events: Vec<Event> = self.inbox.try_iter().take(EVENTS_PER_ROUND_MAX).collect();
        queued.fetch_sub(events.len(), Ordering::SeqCst);
        let now = Instant::now();
        if events.is_empty() && self.quiet_at.is_some_and(|at| now >= at) {
            events.push(Event::Quiet);
        }
        if self.gathering_until.is_some_and(|until| now >= until) {
            self.gathering_until = None;
            events.push(Event::Gathered);
        }
        if now >= self.next_tick {
            events.push(Event::Tick);
            self.next_tick = now + self.tick;
        }
        events.is_empty() || self.round(events)
    }

    /// Runs one round. Returns false once the member has stopped.
    fn round(&mut self, events: Vec<Event>) -> bool {
        let damage = &self.link.damage;
        self.driver
            .set_damage(damage.is_halted(), damage.wants_snapshot());
        let actions = self.driver.handle(events);
        self.quiet_at = actions.is_commit_untold.then(|| Instant::now() + QUIET);
        self.was_commit_unsent |= actions.is_commit_untold;
        if actions.is_gathering_reads && self.gathering_until.is_none() {
            self.gathering_until = Some(Instant::now() + GATHER);
        }
        self.link.add_appends(actions.appends);
        let stalled_ticks = u32::try_from(self.driver.disk_stalled_ticks()).unwrap_or(u32::MAX);
        self.link
            .set_disk_stalled_for(self.tick.saturating_mul(stalled_ticks));
        if self.driver.is_beyond_repair() {
            self.link.damage.give_up();
        }
        if let Some(lost) = self.driver.lost_log() {
            self.link.set_lost_log(lost);
        }
        if let Some(status) = actions.standing {
            self.link.set_leader_status(status);
            tracing::info!(
                term = status.term,
                leader = %format_args!("{:x}", status.leader),
                "raft leader status changed"
            );
        }
        self.send(actions.messages);
        for (to, message) in actions.snapshots {
            self.outbox.send_snapshot(to, message);
        }
        for job in actions.persist {
            if !self.log.push(Job::Persist(job)) {
                return false;
            }
        }
        if let Some((mark, before)) = actions.cut
            && !self.log.push(Job::Cut { mark, before })
        {
            return false;
        }
        let installs = actions.install.map(Task::Install);
        let discards = actions.refused.into_iter().map(Task::Discard);
        for task in installs.into_iter().chain(discards) {
            if !self.apply_queue.push(task) {
                return false;
            }
        }
        if let Some(last) = actions.apply.last() {
            self.link
                .last_index
                .fetch_max(last.index, Ordering::Relaxed);
            if !self.apply_queue.push(Task::Apply(actions.apply)) {
                return false;
            }
        }
        for read in actions.reads {
            if read.index <= self.link.applied_index() {
                self.responder.reads(read.waiters);
                continue;
            }
            let task = Task::Read {
                index: read.index,
                waiters: read.waiters,
            };
            if !self.apply_queue.push(task) {
                return false;
            }
        }
        true
    }

    /// Sends messages, batched by peer.
    fn send(&self, messages: Vec<(u64, Bytes)>) {
        let mut batches: Vec<(u64, Vec<Bytes>)> = Vec::new();
        for (to, message) in messages {
            match batches.iter_mut().find(|(id, _)| *id == to) {
                Some((_, batch)) => batch.push(message),
                None => batches.push((to, vec![message])),
            }
        }
        for (to, batch) in batches {
            self.outbox.send(to, batch);
        }
    }
}
