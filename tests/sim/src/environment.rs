//! The members' shared environment: the clock, the network, and the records of clients and watchers.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;
use store::backend::MemoryBackend;
use store::metrics::Metrics;

use crate::check::WatchHistory;
use crate::fault::FaultEvent;
use crate::history::{History, Response};
use crate::input::{ANY_INCARNATION, Input};
use crate::log::Log;
use crate::network::Network;
use crate::plan::Plan;
use crate::plant::Plant;
use crate::random::{Random, mix};
use crate::timeline::{MS, Time, Timeline};

/// The human-readable trace of a run.
pub(crate) type Trace = Rc<RefCell<Vec<String>>>;

/// A scheduled event.
#[derive(Debug)]
pub(crate) enum Scheduled {
    /// An event for a member, by ID and incarnation.
    Member(u64, u64, Input),
    /// A client sends its next request.
    Client(usize),
    /// A request times out.
    GiveUp(u64),
    /// A response reaches its client.
    Answer(u64, Response),
    /// A client opens its watch, or moves it to another member.
    Watcher(usize),
    /// A fault begins or ends.
    Trouble(FaultEvent),
    /// All faults end.
    Calm,
    /// Checks whether the cluster has converged.
    Settled,
}

/// A client that watches.
#[derive(Debug)]
pub(crate) struct Watcher {
    /// Its request and the updates that it received.
    pub(crate) seen: WatchHistory,
    /// The member that it is connected to, if any.
    pub(crate) member: Option<u64>,
    /// The next revision that it expects; `None` before it has started.
    pub(crate) next: Option<i64>,
    /// The mean time between polls.
    pub(crate) slowness: Time,
    /// A poll is scheduled.
    pub(crate) is_due: bool,
}

/// The simulated environment of a member.
pub(crate) struct Environment {
    /// The seed of the run.
    pub(crate) seed: u64,
    /// The clock and the scheduled events.
    pub(crate) agenda: Timeline<Scheduled>,
    /// The links.
    pub(crate) network: Network,
    /// The parameters drawn from the seed.
    pub(crate) plan: Plan,
    /// The planted bug.
    pub(crate) plant: Option<Plant>,
    /// The clients' requests and responses.
    pub(crate) history: History,
    /// The entries that members applied.
    pub(crate) log: Log,
    /// The watches.
    pub(crate) watching: Vec<Watcher>,
    /// Raft snapshots in flight.
    pub(crate) snapshots: BTreeMap<PathBuf, Arc<MemoryBackend>>,
    /// Metrics, which the store requires but the checks ignore.
    pub(crate) metrics: Arc<Metrics>,
    /// The violation that ends the run.
    pub(crate) broken: Option<String>,
    /// A hash of all events. Two runs of a seed must agree on it.
    pub(crate) digest: u64,
    /// The trace, if enabled.
    pub(crate) notes: Option<Trace>,
    with_details: bool,
    own_ids: u64,
    random: Random,
}

impl Environment {
    /// The initial environment.
    pub(crate) fn new(
        seed: u64,
        plan: Plan,
        plant: Option<Plant>,
        metrics: Arc<Metrics>,
        mut random: Random,
    ) -> Self {
        Self {
            seed,
            agenda: Timeline::default(),
            network: Network::new(plan.weather.clone(), random.fork()),
            plan,
            plant,
            history: History::default(),
            log: Log::default(),
            watching: Vec::new(),
            snapshots: BTreeMap::new(),
            metrics,
            broken: None,
            digest: 0,
            notes: None,
            with_details: std::env::var_os("PINTLE_SIM_MESSAGES").is_some(),
            own_ids: 1 << 62,
            random,
        }
    }

    /// Records a violation.
    pub(crate) fn report_violation(&mut self, text: String) {
        self.broken.get_or_insert(text);
    }

    /// Appends a line to the trace.
    pub(crate) fn trace(&mut self, text: impl FnOnce() -> String) {
        let now = self.agenda.now();
        if let Some(trace) = &self.notes {
            trace
                .borrow_mut()
                .push(format!("{:>12.6} {}", now as f64 / 1e6, text()));
        }
    }

    /// Appends a line to the trace if `PINTLE_SIM_MESSAGES` is set.
    pub(crate) fn trace_detail(&mut self, text: impl FnOnce() -> String) {
        if self.with_details {
            self.trace(text);
        }
    }

    /// Mixes something into the digest.
    pub(crate) fn mix(&mut self, number: u64) {
        self.digest = mix(self.digest.rotate_left(5) ^ number ^ self.agenda.now());
    }

    /// Sends a Raft message over the simulated network.
    pub(crate) fn send(&mut self, from: u64, to: u64, message: Bytes) {
        self.mix(u64::from(crc32c::crc32c(&message)));
        for delay in self.network.delays(from, to) {
            let what = Scheduled::Member(to, ANY_INCARNATION, Input::Message(message.clone()));
            self.agenda.after(delay, what);
        }
    }

    /// Schedules the delivery of a response.
    pub(crate) fn respond_later(&mut self, op: u64, response: Response) {
        let delay = 100 + self.random.with_mean(MS);
        self.agenda.after(delay, Scheduled::Answer(op, response));
    }

    /// Disconnects a watch from this member, unless its client has already moved.
    pub(crate) fn disconnect_watch(&mut self, watch: usize, member: u64) {
        if self.watching[watch].member != Some(member) {
            return;
        }
        self.watching[watch].member = None;
        self.watching[watch].is_due = false;
        let delay = 10 * MS + self.random.with_mean(200 * MS);
        self.agenda.after(delay, Scheduled::Watcher(watch));
    }

    /// An ID for a member's internal proposal.
    pub(crate) fn own_id(&mut self) -> u64 {
        self.own_ids += 1;
        self.own_ids
    }
}
