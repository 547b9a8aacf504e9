//! The speaker: a thread of the highest priority that runs the elections, so that a busy machine keeps its addresses.
//!
//! It waits for no disk, API server or nftables transaction.

mod segment;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use faults::FailureLog;
use parking_lot::Mutex;

use crate::election::TICK;
use crate::host::{self, Interface, Owner, Survey};
use crate::neighbor::Mac;
use crate::plan::{Fitness, Plan};
use segment::Segment;

/// How often the machine's links are read, and the lifetimes of its addresses renewed.
const SURVEY_INTERVAL: Duration = Duration::from_secs(1);
/// How long a stop waits for other machines to take over.
const HANDOVER_TIMEOUT: Duration = Duration::from_millis(1500);
const HIGHEST_PRIORITY: i32 = -20;

/// The handle of the thread. Dropping it blocks until the addresses are handed over, as far as anyone takes them.
pub(crate) struct Speaker {
    mailbox: Arc<Mutex<Mailbox>>,
    thread: Option<JoinHandle<()>>,
}

#[derive(Default)]
struct Mailbox {
    new_plan: Option<Plan>,
    stop_deadline: Option<Instant>,
    conflicts: BTreeMap<IpAddr, Mac>,
    confirmed: BTreeSet<IpAddr>,
    takeovers: BTreeMap<IpAddr, u64>,
}

struct Worker {
    owner: Owner,
    plan: Plan,
    segments: BTreeMap<Interface, Segment>,
    failures: FailureLog,
}

impl Speaker {
    pub(crate) fn start(owner: Owner, plan: Plan) -> io::Result<Self> {
        let mailbox = Arc::new(Mutex::default());
        let shared = mailbox.clone();
        let worker = Worker {
            owner,
            plan,
            segments: BTreeMap::new(),
            failures: FailureLog::default(),
        };
        let builder = thread::Builder::new().name("floating".to_owned());
        let thread = Some(builder.spawn(move || worker.run(&shared))?);
        Ok(Self { mailbox, thread })
    }

    pub(crate) fn follow(&self, plan: Plan) {
        self.mailbox.lock().new_plan = Some(plan);
    }

    /// The addresses that are known to lead to a machine of their elections.
    pub(crate) fn confirmed(&self) -> BTreeSet<IpAddr> {
        self.mailbox.lock().confirmed.clone()
    }

    /// How often this machine has taken each address of its plan.
    pub(crate) fn takeovers(&self) -> BTreeMap<IpAddr, u64> {
        self.mailbox.lock().takeovers.clone()
    }

    /// The addresses that machines outside their elections answer for.
    pub(crate) fn conflicts(&self) -> BTreeMap<IpAddr, Mac> {
        self.mailbox.lock().conflicts.clone()
    }
}

impl Drop for Speaker {
    fn drop(&mut self) {
        self.mailbox.lock().stop_deadline = Some(Instant::now() + HANDOVER_TIMEOUT);
        if let Some(thread) = self.thread.take() {
            // The panic hook has reported a failure.
            let _ = thread.join();
        }
    }
}

impl Worker {
    fn run(mut self, mailbox: &Mutex<Mailbox>) {
        let own_thread = Some(rustix::thread::gettid());
        if let Err(error) = rustix::process::setpriority_process(own_thread, HIGHEST_PRIORITY) {
            tracing::debug!(%error, "failed to raise the priority of the heartbeats");
        }
        let mut next_survey = Instant::now();
        loop {
            let now = Instant::now();
            let stop_deadline = mailbox.lock().stop_deadline;
            let new_plan = mailbox.lock().new_plan.take();
            if let Some(plan) = new_plan {
                mailbox
                    .lock()
                    .takeovers
                    .retain(|it, _| plan.contains_key(it));
                self.plan = plan;
                next_survey = now;
            }
            if stop_deadline.is_some() {
                for claim in self.plan.values_mut() {
                    claim.fitness = claim.fitness.min(Fitness::Stopping);
                }
                next_survey = now;
            }
            if now >= next_survey {
                next_survey = now + SURVEY_INTERVAL;
                let surveyed = self.survey(now);
                self.failures.track(
                    "update the floating addresses of",
                    "this machine",
                    &surveyed,
                );
            }
            for segment in self.segments.values_mut() {
                for address in segment.tick(Instant::now()) {
                    *mailbox.lock().takeovers.entry(address).or_default() += 1;
                }
            }
            let conflicts = self
                .segments
                .values()
                .flat_map(Segment::conflicts)
                .collect();
            mailbox.lock().conflicts = conflicts;
            let confirmed = self
                .segments
                .values()
                .flat_map(Segment::confirmed)
                .collect();
            mailbox.lock().confirmed = confirmed;
            if let Some(deadline) = stop_deadline
                && (now >= deadline || !self.segments.values().any(Segment::awaits_handover))
            {
                return self.segments.values().for_each(Segment::leave);
            }
            thread::sleep(TICK);
        }
    }

    /// Fits the elections to the plan and to the machine's present state.
    fn survey(&mut self, now: Instant) -> io::Result<()> {
        let survey = Survey::take(Some(self.owner))?;
        let mut plans: BTreeMap<Interface, Plan> = BTreeMap::new();
        for (address, claim) in &self.plan {
            if let Some(interface) = survey.interface_for(*address) {
                plans
                    .entry(interface)
                    .or_default()
                    .insert(*address, claim.clone());
            }
        }
        let mut assigned = BTreeSet::new();
        for (&address, &index) in &survey.floating {
            let is_in_place = survey
                .interface_for(address)
                .is_some_and(|it| it.index == index);
            if is_in_place && self.plan.contains_key(&address) {
                assigned.insert(address);
            } else {
                host::unassign(index, address)?;
                tracing::info!(%address, "released a floating address");
            }
        }
        self.segments.retain(|interface, segment| {
            let plan = plans.get(interface);
            segment.withdraw(
                |address| plan.is_none_or(|it| !it.contains_key(address)),
                now,
            );
            plan.is_some()
        });
        for (interface, plan) in plans {
            let segment = match self.segments.entry(interface) {
                Entry::Occupied(entry) => entry.into_mut(),
                Entry::Vacant(entry) => entry.insert(Segment::open(self.owner, interface)?),
            };
            segment.follow(plan, &assigned, now);
        }
        Ok(())
    }
}
