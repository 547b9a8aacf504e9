//! A simulated member: the real Raft driver, WAL, state machine, watch hub and lease deadlines. Events on the simulated
//! clock, network and disk replace their threads.
//!
//! ```text
//! clients, links ──▶ inbox ──Round──▶ driver ──▶ jobs ──Written──▶ wal ──┐
//!                      ▲                 │                              │ Persisted
//!                      ├─────────────────┼──────────────────────────────┘
//!                      │                 └──▶ tasks ──Work──▶ machine ──▶ hub, deadlines, responses
//!                      └───────────────── Applied ◀─────────────┘
//! ```

mod boot;
mod damage;
mod front;
mod leases;
mod persist;
mod watching;
mod work;

pub(crate) use self::boot::Failure;
pub(crate) use crate::input::{ANY_INCARNATION, Input};

use std::collections::{BTreeMap, VecDeque};
use std::path::PathBuf;
use std::sync::Arc;

use store::apply::machine::Machine;
use store::apply::{Identity, Shared};
use store::backend::MemoryBackend;
use store::cluster::MemberChange;
use store::command::{Command, Membership};
use store::disk::memory::{Loss, MemoryDisk};
use store::lease::Deadlines;
use store::mvcc::CheckpointJob;
use store::raft::driver::{Actions, LeaderStatus};
use store::raft::{Driver, Event, GATHER, QUIET};
use store::wal::{SnapshotMark, Wal};
use store::watch::{Hub, Stream};
use tokio::sync::oneshot;

use self::front::Waiters;
use self::leases::Expiries;
use self::persist::Writing;
use self::work::Task;
use crate::environment::{Environment, Scheduled};
use crate::plan::{ELECTION_TICKS, TICK};
use crate::plant::Plant;
use crate::random::{Random, mix};
use crate::timeline::{MS, Time};
use crate::wire;

/// A simulated member.
pub(crate) struct Member {
    /// Its id.
    pub(crate) id: u64,
    /// The identity in its WAL's header.
    pub(crate) identity: Identity,
    /// Its disk, which survives it.
    pub(crate) disk: MemoryDisk,
    /// Checkpoints on the disk: the one of its state, and received ones.
    pub(crate) backends: Vec<Checkpoint>,
    /// Incremented at each start and each crash.
    pub(crate) life: u64,
    /// Its volatile state, while it runs.
    pub(crate) running: Option<Running>,
    /// Its process is paused.
    pub(crate) is_paused: bool,
    /// Events that arrived during the pause, with their incarnation.
    pub(crate) stalled: Vec<(u64, Input)>,
    /// The current mean fsync latency.
    pub(crate) sync: Time,
    /// Its WAL has been created.
    has_wal: bool,
    /// It was removed from the cluster.
    pub(crate) is_removed: bool,
    /// Its disk damages stored data now and then.
    pub(crate) has_rotting_disk: bool,
    random: Random,
}

/// A checkpoint on a member's disk.
#[derive(Clone)]
pub(crate) struct Checkpoint {
    /// The last entry of the snapshot that it came from, 0 for the member's first.
    index: u64,
    backend: Arc<MemoryBackend>,
}

impl Checkpoint {
    fn first() -> Self {
        Self {
            index: 0,
            backend: Arc::new(MemoryBackend::new()),
        }
    }
}

/// A member that runs.
pub(crate) struct Running {
    driver: Driver,
    wal: Wal,
    machine: Machine,
    /// The checkpoint of the state.
    current: Arc<MemoryBackend>,
    /// The state.
    pub(crate) state: Shared,
    hub: Arc<Hub>,
    deadlines: Deadlines,
    /// The term in which it leads and has taken over the leases; 0 for none.
    led_in: u64,
    expiries: Expiries,
    inbox: Vec<Event>,
    is_round_due: bool,
    rounds: u64,
    is_gathering: bool,
    jobs: VecDeque<store::raft::Job>,
    writing: Option<Writing>,
    is_full: bool,
    tasks: VecDeque<Task>,
    is_working: bool,
    checkpoint: Option<(CheckpointJob, SnapshotMark)>,
    /// The leader, as published to the rest of the member.
    pub(crate) standing: LeaderStatus,
    /// The term and vote that were last handed to the WAL.
    ballot: (u64, u64),
    /// The commit index in the WAL.
    durable_commit: u64,
    /// The last change of the configuration since the checkpoint.
    changed_at: u64,
    /// The applied index and term, as published to the rest of the member.
    pub(crate) applied: (u64, u64),
    waits: Waiters,
    streams: BTreeMap<usize, Stream>,
    /// Membership changes that are withheld from Raft, if that bug is planted.
    withheld: Vec<Event>,
    ticks: u64,
    damage: damage::Damage,
}

impl Member {
    /// A member that has not been started yet.
    pub(crate) fn new(identity: Identity, sync: Time, random: Random) -> Self {
        Self {
            id: identity.member_id,
            identity,
            disk: MemoryDisk::new(),
            backends: vec![Checkpoint::first()],
            life: 0,
            running: None,
            is_paused: false,
            stalled: Vec::new(),
            sync,
            has_wal: false,
            is_removed: false,
            has_rotting_disk: false,
            random,
        }
    }

    /// Handles an event, unless it is for an earlier incarnation.
    pub(crate) fn act(&mut self, incarnation: u64, input: Input, env: &mut Environment) {
        if incarnation != ANY_INCARNATION && incarnation != self.life {
            return;
        }
        if self.is_paused {
            self.stalled.push((incarnation, input));
            return;
        }
        let result = match (input, self.running.is_some()) {
            (Input::Boot, false) => self.boot(env),
            (input, true) => self.run(input, env),
            (input, false) => {
                self.handle_while_down(input, env);
                Ok(())
            }
        };
        if let Err(failure) = result {
            match failure {
                Failure::Disk if self.running.is_none() => {
                    self.disk.crash(Loss::Nothing, 0);
                    self.start_later(env);
                }
                Failure::Disk => self.crash(Loss::Nothing, env),
                Failure::Broken(text) => {
                    env.report_violation(format!("member {:x}: {text}", self.id))
                }
            }
        }
    }

    fn run(&mut self, input: Input, env: &mut Environment) -> Result<(), Failure> {
        let is_unfit = self.running.as_ref().is_some_and(Running::needs_repair);
        match input {
            Input::Boot => {}
            Input::Ask(_) | Input::Watch(_) if is_unfit => self.handle_while_down(input, env),
            Input::Tick => self.tick(env),
            Input::Round => self.round(env)?,
            Input::Quiet(round) => self.quiet(round, env),
            Input::Gathered => self.gathered(env),
            Input::Stand => self.enqueue(Event::Campaign, env),
            Input::Written => self.written(env)?,
            Input::Work => self.work(env)?,
            Input::Checkpoint => self.checkpoint(env),
            Input::Leases => {
                self.expire_leases(env);
                self.scrub(env);
            }
            Input::Ask(op) => self.handle_request(op, env),
            Input::Renew(op) => self.renew(op, env),
            Input::Message(bytes) => {
                env.trace_detail(|| format!("{:x} receives {}", self.id, wire::describe(&bytes)));
                self.enqueue(Event::Message(bytes), env);
            }
            Input::SnapshotSent(to, ok) => self.enqueue(Event::SnapshotSent { to, ok }, env),
            Input::SnapshotArrived(received) => self.arrived(received, env),
            Input::Change(changes) => self.change(&changes, env),
            Input::Watch(watch) => self.watch(watch, env),
            Input::Look(watch) => self.poll_watch(watch, env)?,
        }
        self.settle(env);
        Ok(())
    }

    /// Handles an event for a member that is down.
    fn handle_while_down(&mut self, input: Input, env: &mut Environment) {
        match input {
            Input::Ask(op) => env.respond_later(op, crate::history::Response::Refused),
            Input::Watch(watch) => env.disconnect_watch(watch, self.id),
            _ => {}
        }
    }

    fn later(&self, delay: Time, input: Input, env: &mut Environment) {
        let what = Scheduled::Member(self.id, self.life, input);
        env.agenda.after(delay, what);
    }

    /// Puts something into the driver's inbox.
    fn enqueue(&mut self, event: Event, env: &mut Environment) {
        let Some(running) = &mut self.running else {
            return;
        };
        running.inbox.push(event);
        if !running.is_round_due {
            running.is_round_due = true;
            let delay = self.random.with_mean(40);
            self.later(delay, Input::Round, env);
        }
    }

    /// Advances Raft's clock by several ticks at once.
    pub(crate) fn clock_jump(&mut self, ticks: u64, env: &mut Environment) {
        for _ in 0..ticks {
            self.enqueue(Event::Tick, env);
        }
    }

    /// Proposes a membership change.
    fn change(&mut self, changes: &[MemberChange], env: &mut Environment) {
        let command = Command::Membership(Membership::new(changes, 2));
        let (waiter, _) = oneshot::channel();
        let event = Event::Change {
            changes: changes.iter().filter_map(MemberChange::for_raft).collect(),
            data: command.encode(env.own_id()),
            waiter,
        };
        self.enqueue(event, env);
    }

    /// Requests a leadership transfer.
    pub(crate) fn transfer(&mut self, to: u64, env: &mut Environment) {
        self.enqueue(Event::Transfer(to), env);
    }

    fn tick(&mut self, env: &mut Environment) {
        self.later(TICK, Input::Tick, env);
        self.enqueue(Event::Tick, env);
    }

    fn round(&mut self, env: &mut Environment) -> Result<(), Failure> {
        let Some(running) = &mut self.running else {
            return Ok(());
        };
        running.is_round_due = false;
        running.rounds += 1;
        let events = std::mem::take(&mut running.inbox);
        running.ticks += events.iter().filter(|e| matches!(e, Event::Tick)).count() as u64;
        // raft-rs would draw this from an unseeded generator.
        let draw = mix(self.id ^ (self.life << 8) ^ (running.ticks / 10) << 32 ^ env.seed);
        let election = ELECTION_TICKS as u64 + draw % ELECTION_TICKS as u64;
        running.driver.set_election_timeout(election as usize);
        running
            .driver
            .set_damage(running.is_halted(), running.needs_repair());
        let actions = running.driver.handle(events);
        self.execute(actions, env)
    }

    /// Schedules the timers that the driver needs: for an idle inbox, and for batched reads.
    fn schedule_timers(&mut self, actions: &Actions, env: &mut Environment) {
        let Some(running) = &mut self.running else {
            return;
        };
        let gathers = actions.is_gathering_reads && !running.is_gathering;
        running.is_gathering |= gathers;
        let round = running.rounds;
        if actions.is_commit_untold {
            self.later(QUIET.as_micros() as Time, Input::Quiet(round), env);
        }
        if gathers {
            self.later(GATHER.as_micros() as Time, Input::Gathered, env);
        }
    }

    fn quiet(&mut self, round: u64, env: &mut Environment) {
        let running = self.running.as_ref();
        if running.is_some_and(|r| r.rounds == round && !r.is_round_due) {
            self.enqueue(Event::Quiet, env);
        }
    }

    fn gathered(&mut self, env: &mut Environment) {
        if let Some(running) = &mut self.running {
            running.is_gathering = false;
            self.enqueue(Event::Gathered, env);
        }
    }

    fn execute(&mut self, actions: Actions, env: &mut Environment) -> Result<(), Failure> {
        self.schedule_timers(&actions, env);
        let Some(running) = &mut self.running else {
            return Ok(());
        };
        if let Some(leader_status) = actions.standing {
            running.standing = leader_status;
            env.trace(|| format!("{:x} sees {leader_status:?}", self.id));
            if leader_status.is_leader {
                env.log
                    .leads(self.id, leader_status.term)
                    .map_err(|error| Failure::Broken(error.to_string()))?;
            }
        }
        for (to, message) in actions.messages {
            env.send(self.id, to, message);
            // The transport reports some losses, and cannot always tell whether a message has arrived.
            let is_cut = env.network.is_cut(self.id, to);
            if self.random.chance(if is_cut { 200 } else { 5 }) {
                self.enqueue(Event::Unreachable(to), env);
            }
        }
        for (to, message) in actions.snapshots {
            self.send_snapshot(to, message, env);
        }
        let mut tasks = Vec::new();
        for job in actions.persist {
            self.check_vote(&job.hard_state)?;
            if self.has(Plant::AppliedBeforeCommit, env) && self.is_leader() {
                tasks.push(Task::Apply(work::uncommitted(&job.entries)));
            }
            self.persist(store::raft::Job::Persist(job), env);
        }
        if let Some((mark, before)) = actions.cut {
            self.persist(store::raft::Job::Cut { mark, before }, env);
        }
        for received in &actions.refused {
            self.reject_snapshot(received, env);
        }
        tasks.extend(actions.install.map(Task::Install));
        if !actions.apply.is_empty() {
            tasks.push(Task::Apply(actions.apply.into()));
        }
        tasks.extend(actions.reads.into_iter().map(|ready| Task::Read {
            index: ready.index,
            waiters: ready.waiters,
        }));
        for task in tasks {
            self.submit(task, env);
        }
        Ok(())
    }

    /// Crashes the member. `loss` decides what happens to unsynced data.
    pub(crate) fn crash(&mut self, loss: Loss, env: &mut Environment) {
        let Some(mut running) = self.running.take() else {
            return;
        };
        env.trace(|| format!("{:x} ends, loses {loss:?}", self.id));
        self.life += 1;
        self.is_paused = false;
        for (_, input) in std::mem::take(&mut self.stalled) {
            self.handle_while_down(input, env);
        }
        self.tear_write(&mut running);
        let seed = self.random.draw();
        self.disk.crash(loss, seed);
        for Checkpoint { backend, .. } in &self.backends {
            let kept = match loss {
                Loss::Nothing => usize::MAX,
                Loss::All => 0,
                Loss::Torn => self.random.below(12) as usize,
            };
            backend.fail_after(None);
            backend.crash_before(kept, b"");
        }
        for (watch, _) in std::mem::take(&mut running.streams) {
            env.disconnect_watch(watch, self.id);
        }
        for op in running.waits.ops() {
            env.respond_later(op, crate::history::Response::Unknown);
        }
        self.start_later(env);
    }

    /// Starts again at once, soon, or much later.
    fn start_later(&mut self, env: &mut Environment) {
        let mean = match self.random.below(4) {
            0 => 5000 * MS,
            1 => 20 * MS,
            _ => 600 * MS,
        };
        let delay = self.random.with_mean(mean);
        self.later(delay, Input::Boot, env);
    }

    /// Applies a part of the write in flight.
    fn tear_write(&mut self, running: &mut Running) {
        if let Some(writing) = running.writing.take()
            && self.random.chance(700)
        {
            let changes = match self.random.chance(150) {
                true => 2,
                false => self.random.below(2),
            };
            self.disk.halt_after(changes);
            // It usually fails, which does not matter after the crash.
            let _ = running.wal.append(writing.batch());
        }
        if let Some((job, _)) = running.checkpoint.take()
            && self.random.chance(700)
        {
            for Checkpoint { backend, .. } in &self.backends {
                backend.fail_after(Some(self.random.below(8) as usize));
            }
            let _ = job.run();
        }
    }

    /// Resumes after a pause.
    pub(crate) fn resume(&mut self, env: &mut Environment) {
        self.is_paused = false;
        for (incarnation, input) in std::mem::take(&mut self.stalled) {
            let delay = self.random.below(300);
            let what = Scheduled::Member(self.id, incarnation, input);
            env.agenda.after(delay, what);
        }
    }

    /// Whether it considers itself the leader.
    pub(crate) fn is_leader(&self) -> bool {
        self.running.as_ref().is_some_and(|r| r.standing.is_leader)
    }

    /// The path of an incoming snapshot.
    fn incoming(&self, index: u64, serial: u64) -> PathBuf {
        PathBuf::from(format!("/{:x}/incoming-{index}-{serial}", self.id))
    }

    /// Whether it knows durably that member `id` is not a voter.
    pub(crate) fn knows_non_voter(&self, id: u64) -> bool {
        self.running.as_ref().is_some_and(|running| {
            let conf = &running.state.read().conf;
            let votes = conf.voters.contains(&id) || conf.voters_outgoing.contains(&id);
            !votes && running.durable_commit >= running.changed_at
        })
    }

    fn has(&self, plant: Plant, env: &Environment) -> bool {
        env.plant == Some(plant)
    }
}
