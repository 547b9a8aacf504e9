//! One run: members and clients under faults, then a fault-free phase until the cluster converges.

mod membership;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use proto::etcdserverpb as pb;
use store::apply::Identity;
use store::disk::memory::Loss;
use store::metrics::Metrics;

use self::membership::member;
use crate::check::{self, WatchHistory};
use crate::client::Client;
use crate::environment::{Environment, Scheduled, Trace, Watcher};
use crate::fault::FaultEvent;
use crate::history::Response;
use crate::member::{ANY_INCARNATION, Input, Member as Node};
use crate::network::Conditions;
use crate::plan::Plan;
use crate::plant::Plant;
use crate::random::Random;
use crate::timeline::{MS, SECOND, Time};

/// The delay between a power failure and two simultaneous campaigns.
const DUEL: Time = 60 * MS;
/// How long clients continue after the faults end.
const FAULT_FREE_LOAD: Time = 3 * SECOND;
/// The timeout for convergence after the faults end.
const SETTLED_MAX: Time = 60 * SECOND;
/// The interval between convergence checks.
const SETTLED_INTERVAL: Time = 500 * MS;
/// More steps than this indicate a livelock.
const STEPS_MAX: u64 = 300_000;

/// Statistics of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// A hash of all events.
    pub digest: u64,
    /// Steps.
    pub steps: u64,
    /// Requests of clients.
    pub requests: u64,
    /// Requests that were served, as opposed to rejected or timed out.
    pub answered: u64,
    /// Entries of the log.
    pub entries: u64,
    /// Terms with a leader.
    pub terms: u64,
    /// Member crashes.
    pub crashes: u64,
    /// Snapshots that members were sent.
    pub snapshots: u64,
    /// Events that watchers received.
    pub events: u64,
    /// Expired leases.
    pub expired: u64,
    /// Virtual microseconds.
    pub time: Time,
}

pub(crate) struct World {
    members: BTreeMap<u64, Node>,
    clients: Vec<Client>,
    env: Environment,
    random: Random,
    is_fault_free: bool,
    is_over: bool,
    settled_by: Time,
    settled_checks: u32,
    report: Report,
    /// The newest member's id.
    newest: u64,
    /// The initial cluster, which each new member is configured with.
    initial_members: Vec<pb::Member>,
}

impl World {
    pub(crate) fn new(
        seed: u64,
        plant: Option<Plant>,
        trace: Option<Trace>,
        metrics: Arc<Metrics>,
    ) -> Self {
        let mut random = Random::new(seed);
        let plan = Plan::of(&mut random);
        let mut env = Environment::new(seed, plan.clone(), plant, metrics, random.fork());
        env.notes = trace;
        env.trace(|| format!("{plan:?}"));
        let ids: Vec<u64> = (1..=plan.members).collect();
        let initial_members: Vec<pb::Member> = ids.iter().map(|id| member(*id)).collect();
        let identity = |member_id| Identity {
            cluster_id: 0xc1,
            member_id,
            members: initial_members.clone(),
        };
        let members = ids
            .iter()
            .map(|id| (*id, Node::new(identity(*id), plan.sync, random.fork())))
            .collect();
        let mut clients = Vec::new();
        for number in 0..plan.clients {
            let member = random.between(1, plan.members);
            clients.push(Client::new(number, member, random.fork()));
        }
        let mut world = Self {
            members,
            clients,
            env,
            random,
            is_fault_free: false,
            is_over: false,
            settled_by: 0,
            settled_checks: 0,
            report: Report::default(),
            newest: plan.members,
            initial_members,
        };
        world.begin(&plan);
        world
    }

    fn begin(&mut self, plan: &Plan) {
        // Membership changes could leave the damaged member without a peer.
        let has_peers = plan.members > 1 && plan.faults.member == 0;
        if let Some(member) = self.members.get_mut(&1) {
            member.has_rotting_disk = has_peers && !self.env.seed.is_multiple_of(3);
        }
        for id in self.members.keys() {
            let delay = self.random.below(200 * MS);
            let what = Scheduled::Member(*id, ANY_INCARNATION, Input::Boot);
            self.env.agenda.after(delay, what);
        }
        for number in 0..plan.clients {
            let delay = 300 * MS + self.random.below(SECOND);
            self.env.agenda.after(delay, Scheduled::Client(number));
        }
        for number in 0..plan.watchers {
            let watcher = self.watcher(plan);
            self.env.watching.push(watcher);
            let delay = self.random.below(4 * SECOND);
            self.env.agenda.after(delay, Scheduled::Watcher(number));
        }
        let first = self.random.with_mean(plan.faults.every);
        let timeline = &mut self.env.agenda;
        timeline.after(SECOND + first, Scheduled::Trouble(FaultEvent::Next));
        timeline.after(plan.trouble, Scheduled::Calm);
        timeline.after(SECOND, Scheduled::Trouble(FaultEvent::Membership));
    }

    fn watcher(&mut self, plan: &Plan) -> Watcher {
        let key: Bytes = format!("k{}", self.random.below(plan.keys)).into();
        let (key, range_end) = match self.random.below(3) {
            0 => (key, Bytes::new()),
            1 => (key, Bytes::from_static(b"\0")),
            _ => (Bytes::from_static(b"k"), Bytes::from_static(b"l")),
        };
        Watcher {
            seen: WatchHistory {
                key,
                range_end,
                prev_kv: self.random.chance(500),
                no_put: self.random.chance(70),
                no_delete: self.random.chance(70),
                seen: Vec::new(),
            },
            member: None,
            next: None,
            slowness: match self.random.chance(300) {
                true => 800 * MS,
                false => 5 * MS,
            },
            is_due: false,
        }
    }

    /// Runs to the end and checks the result.
    pub(crate) fn run(mut self) -> anyhow::Result<Report> {
        while !self.is_over && self.env.broken.is_none() {
            let Some(what) = self.env.agenda.take() else {
                break;
            };
            self.report.steps += 1;
            if self.report.steps > STEPS_MAX {
                self.env.report_violation("the run does not end".into());
            }
            self.dispatch(what);
        }
        let watching: Vec<WatchHistory> = self
            .env
            .watching
            .iter()
            .map(|watcher| watcher.seen.clone())
            .collect();
        let now = self.env.agenda.now();
        let mut report = self.report(&watching);
        let result = match self.env.broken.take() {
            Some(text) => Err(anyhow::Error::msg(text)),
            None => check::all(&self.env.history, &self.env.log, &watching, Some(now))
                .map(|replayed| report.expired = replayed.expired.len() as u64),
        };
        result.map(|()| report)
    }

    fn report(&mut self, watching: &[WatchHistory]) -> Report {
        let env = &self.env;
        let served =
            |response: &Response| !matches!(response, Response::Unknown | Response::Refused);
        let ops = &env.history.ops;
        Report {
            digest: env.digest,
            requests: ops.len() as u64,
            answered: ops
                .iter()
                .filter(|op| op.returned.as_ref().is_some_and(|(_, a)| served(a)))
                .count() as u64,
            entries: env.log.last(),
            terms: env.log.terms() as u64,
            snapshots: env.snapshots.len() as u64,
            events: watching.iter().map(|watch| watch.seen.len() as u64).sum(),
            time: env.agenda.now(),
            ..self.report
        }
    }

    fn dispatch(&mut self, what: Scheduled) {
        match what {
            Scheduled::Member(id, incarnation, input) => {
                self.env.mix(id ^ incarnation << 8);
                if let Some(member) = self.members.get_mut(&id) {
                    member.act(incarnation, input, &mut self.env);
                }
            }
            Scheduled::Client(number) => self.send_request(number),
            Scheduled::GiveUp(op) => self.deliver_response(op, Response::Unknown),
            Scheduled::Answer(op, response) => self.deliver_response(op, response),
            Scheduled::Watcher(number) => self.watcher_moves(number),
            Scheduled::Trouble(fault) => self.handle_fault(fault),
            Scheduled::Calm => self.end_faults(),
            Scheduled::Settled => self.check_settled(),
        }
    }

    fn present(&self) -> Vec<u64> {
        let members = self.members.values().filter(|member| !member.is_removed);
        members.map(|member| member.id).collect()
    }

    fn send_request(&mut self, number: usize) {
        let now = self.env.agenda.now();
        if self.is_fault_free && now + SETTLED_MAX > self.settled_by + FAULT_FREE_LOAD {
            return;
        }
        let members = self.present();
        let client = &mut self.clients[number];
        client.switch_member(&members, false);
        let request = client.next_request(&self.env.plan, now);
        let op = self.env.history.call(number, request, now);
        client.asked = Some(op);
        let (latency, timeout) = (client.latency(), client.timeout());
        let to = Scheduled::Member(client.member, ANY_INCARNATION, Input::Ask(op));
        self.env.agenda.after(latency, to);
        self.env.agenda.after(timeout, Scheduled::GiveUp(op));
    }

    fn deliver_response(&mut self, op: u64, response: Response) {
        let now = self.env.agenda.now();
        self.env.mix(op);
        if !self.env.history.respond(op, response.clone(), now) {
            return;
        }
        let Some(pending) = self.env.history.get(op) else {
            return;
        };
        let (number, request) = (pending.client, pending.request.clone());
        let members = self.present();
        let client = &mut self.clients[number];
        client.asked = None;
        client.observe(&request, &response);
        if matches!(response, Response::Unknown | Response::Refused) {
            client.switch_member(&members, true);
        }
        let delay = client.think_time(&self.env.plan);
        self.env.agenda.after(delay, Scheduled::Client(number));
    }

    /// Connects a watcher to a member, or moves it to another.
    fn watcher_moves(&mut self, number: usize) {
        let members = self.present();
        let Some(to) = self.random.pick(&members).copied() else {
            return;
        };
        let watcher = &mut self.env.watching[number];
        // The previous member may crash before its scheduled poll.
        watcher.is_due = false;
        if let Some(from) = watcher.member.replace(to)
            && let Some(member) = self.members.get_mut(&from)
        {
            member.unwatch(number);
        }
        let what = Scheduled::Member(to, ANY_INCARNATION, Input::Watch(number));
        self.env.agenda.after(MS, what);
        if !self.is_fault_free && self.random.chance(300) {
            let delay = self.random.with_mean(3 * SECOND);
            self.env.agenda.after(delay, Scheduled::Watcher(number));
        }
    }

    fn handle_fault(&mut self, fault: FaultEvent) {
        match fault {
            FaultEvent::Next => {
                if self.is_fault_free {
                    return;
                }
                for member in self.members.values_mut() {
                    member.damage_checkpoint(&mut self.env);
                }
                self.next_fault();
                let delay = self.random.with_mean(self.env.plan.faults.every);
                let next = Scheduled::Trouble(FaultEvent::Next);
                self.env.agenda.after(delay, next);
            }
            FaultEvent::Resume(id) => {
                if let Some(member) = self.members.get_mut(&id) {
                    member.resume(&mut self.env);
                }
            }
            FaultEvent::Membership => self.follow_membership(),
            FaultEvent::Flicker(id) => self.flicker(id),
            FaultEvent::Mend => {
                self.env.trace(|| "links are healed".into());
                self.env.network.heal();
            }
            FaultEvent::FastDisk(id) => {
                let sync = self.env.plan.sync;
                if let Some(member) = self.members.get_mut(&id) {
                    member.sync = sync;
                }
            }
            FaultEvent::RoomyDisk(id) => {
                if let Some(member) = self.members.get_mut(&id) {
                    member.disk.set_capacity(None);
                    member.disk.fill_after(None);
                }
            }
        }
    }

    fn next_fault(&mut self) {
        let faults = self.env.plan.faults.clone();
        if faults.sum() == 0 {
            return;
        }
        let mut draw = self.random.below(faults.sum());
        let mut falls = |weight: u64| match draw.checked_sub(weight) {
            Some(left) => {
                draw = left;
                false
            }
            None => {
                draw = u64::MAX;
                true
            }
        };
        let which = [
            faults.crash,
            faults.pause,
            faults.cut,
            faults.slow_disk,
            faults.full_disk,
            faults.bad_disk,
            faults.leap,
            faults.transfer,
            faults.member,
            faults.duel,
        ]
        .into_iter()
        .position(&mut falls);
        let id = self.victim();
        match which {
            Some(0) => self.crash(id),
            Some(1) => self.pause(id),
            Some(2) => self.cut(id),
            Some(3) => self.slow_disk(id),
            Some(4) => self.full_disk(id),
            Some(5) => self.bad_disk(id),
            Some(6) => self.clock_jump(id),
            Some(7) => self.transfer(id),
            Some(8) => self.change_members(),
            Some(9) => self.duel(),
            _ => {}
        }
    }

    /// Leaders are hit more often than others.
    fn victim(&mut self) -> u64 {
        let leaders: Vec<u64> = self
            .members
            .values()
            .filter(|member| member.is_leader())
            .map(|member| member.id)
            .collect();
        let all = self.present();
        let among = match !leaders.is_empty() && self.random.chance(400) {
            true => leaders,
            false => all,
        };
        self.random.pick(&among).copied().unwrap_or(1)
    }

    fn crash(&mut self, id: u64) {
        let victims: BTreeSet<u64> = match self.random.below(6) {
            0 => self.present().into_iter().collect(),
            1 => BTreeSet::from([id, self.victim()]),
            _ => BTreeSet::from([id]),
        };
        let loss = match self.random.below(10) {
            0..=5 => Loss::Torn,
            6..=7 => Loss::All,
            _ => Loss::Nothing,
        };
        for id in victims {
            if let Some(member) = self.members.get_mut(&id) {
                self.report.crashes += u64::from(member.running.is_some());
                member.crash(loss, &mut self.env);
            }
        }
    }

    /// After a cluster-wide power failure, two members that are partitioned from each other campaign at once, one over
    /// slow links. Meanwhile the others briefly lose power again, and with it any vote that they did not persist.
    fn duel(&mut self) {
        let all = self.present();
        let first = self.random.pick(&all).copied();
        let second = self.random.pick(&all).copied();
        let Some((first, second)) = first.zip(second).filter(|(a, b)| a != b) else {
            return;
        };
        self.env
            .trace(|| format!("{first:x} and {second:x} will campaign at once"));
        for id in &all {
            self.flicker(*id);
        }
        let network = &mut self.env.network;
        network.cut(first, second);
        network.cut(second, first);
        network.slow(second);
        let timeline = &mut self.env.agenda;
        for id in all {
            if id == first || id == second {
                timeline.after(DUEL, Scheduled::Member(id, ANY_INCARNATION, Input::Stand));
            } else if self.random.chance(800) {
                let delay = DUEL + self.random.below(100 * MS);
                timeline.after(delay, Scheduled::Trouble(FaultEvent::Flicker(id)));
            }
        }
        let length = DUEL + 100 * MS + self.random.with_mean(400 * MS);
        timeline.after(length, Scheduled::Trouble(FaultEvent::Mend));
    }

    /// A member loses its power, and has it back at once.
    fn flicker(&mut self, id: u64) {
        if let Some(member) = self.members.get_mut(&id)
            && !member.is_removed
        {
            self.report.crashes += u64::from(member.running.is_some());
            member.crash(Loss::All, &mut self.env);
            let delay = self.random.below(2 * MS);
            let boot = Scheduled::Member(id, ANY_INCARNATION, Input::Boot);
            self.env.agenda.after(delay, boot);
        }
    }

    fn pause(&mut self, id: u64) {
        let length = 50 * MS + self.random.with_mean(2 * SECOND);
        if let Some(member) = self.members.get_mut(&id)
            && member.running.is_some()
            && !member.is_paused
        {
            member.is_paused = true;
            self.env
                .trace(|| format!("{id:x} is paused for {} ms", length / MS));
            let resume = Scheduled::Trouble(FaultEvent::Resume(id));
            self.env.agenda.after(length, resume);
        }
    }

    fn cut(&mut self, id: u64) {
        let all: Vec<u64> = self.members.keys().copied().collect();
        let mut inside = BTreeSet::from([id]);
        if self.random.chance(400) {
            inside.extend(self.random.pick(&all).copied());
        }
        let (inwards, outwards) = match self.random.below(4) {
            0 => (true, false),
            1 => (false, true),
            _ => (true, true),
        };
        for a in &all {
            for b in &all {
                if inside.contains(a) == inside.contains(b) {
                    continue;
                }
                let is_outward = inside.contains(a);
                if (is_outward && outwards) || (!is_outward && inwards) {
                    self.env.network.cut(*a, *b);
                }
            }
        }
        self.env
            .trace(|| format!("cut off: {inside:?}, inwards {inwards}, outwards {outwards}"));
        let length = 100 * MS + self.random.with_mean(2500 * MS);
        let heal = Scheduled::Trouble(FaultEvent::Mend);
        self.env.agenda.after(length, heal);
    }

    fn slow_disk(&mut self, id: u64) {
        let sync = self.random.between(20, 800) * MS;
        let length = 100 * MS + self.random.with_mean(3 * SECOND);
        self.slow_disk_for(id, sync, length);
    }

    fn slow_disk_for(&mut self, id: u64, sync: Time, length: Time) {
        if let Some(member) = self.members.get_mut(&id) {
            member.sync = sync;
            self.env
                .trace(|| format!("{id:x} has a slow disk, {} ms", sync / MS));
            let fast = Scheduled::Trouble(FaultEvent::FastDisk(id));
            self.env.agenda.after(length, fast);
        }
    }

    fn full_disk(&mut self, id: u64) {
        let bytes = self.random.below(20_000);
        let length = 100 * MS + self.random.with_mean(2 * SECOND);
        if let Some(member) = self.members.get_mut(&id) {
            member.disk.set_capacity(Some(0));
            member.disk.fill_after(Some(bytes));
            self.env.trace(|| format!("{id:x} has a full disk"));
            let freed = Scheduled::Trouble(FaultEvent::RoomyDisk(id));
            self.env.agenda.after(length, freed);
        }
    }

    fn bad_disk(&mut self, id: u64) {
        let syncs = self.random.below(3);
        if let Some(member) = self.members.get_mut(&id) {
            if member.running.is_none() {
                return;
            }
            member.disk.fail_sync_after(Some(syncs));
            self.env.trace(|| format!("{id:x} has a bad disk"));
        }
    }

    fn clock_jump(&mut self, id: u64) {
        let ticks = self.random.between(2, 30);
        if let Some(member) = self.members.get_mut(&id) {
            member.clock_jump(ticks, &mut self.env);
            self.env.trace(|| format!("{id:x} jumps {ticks} ticks"));
        }
    }

    fn transfer(&mut self, to: u64) {
        let leader = self.members.values().find(|member| member.is_leader());
        let Some(leader) = leader.map(|member| member.id) else {
            return;
        };
        if let Some(member) = self.members.get_mut(&leader) {
            member.transfer(to, &mut self.env);
            self.env
                .trace(|| format!("{leader:x} will transfer leadership to {to:x}"));
        }
    }

    /// Ends all faults.
    fn end_faults(&mut self) {
        self.env.trace(|| "all faults end".into());
        self.is_fault_free = true;
        self.env.network.heal();
        self.env.network.weather = Conditions::reliable();
        let sync = self.env.plan.sync;
        for member in self.members.values_mut() {
            member.sync = sync;
            member.disk.set_capacity(None);
            member.disk.fill_after(None);
            member.disk.fail_sync_after(None);
            if member.is_paused {
                member.resume(&mut self.env);
            }
        }
        self.settled_by = self.env.agenda.now() + SETTLED_MAX;
        self.env
            .agenda
            .after(FAULT_FREE_LOAD + 2 * SECOND, Scheduled::Settled);
    }

    fn check_settled(&mut self) {
        match self.unsettled() {
            None => {
                self.settled_checks += 1;
                // Messages may still be in flight.
                if self.settled_checks > 2 {
                    let members: Vec<&mut Node> = self.members.values_mut().collect();
                    for member in members {
                        if !member.is_removed
                            && let Err(failure) = member.digest_state(&mut self.env)
                        {
                            self.env.report_violation(format!("{failure:?}"));
                        }
                    }
                    self.is_over = true;
                    return;
                }
            }
            Some(reason) => {
                self.settled_checks = 0;
                if self.env.agenda.now() > self.settled_by {
                    self.env.report_violation(format!(
                        "no convergence after the faults ended: {reason}"
                    ));
                    return;
                }
            }
        }
        let timeline = &mut self.env.agenda;
        timeline.after(SETTLED_INTERVAL, Scheduled::Settled);
    }

    /// Why the cluster has not converged yet, if it has not.
    fn unsettled(&self) -> Option<String> {
        let last = self.env.log.last();
        if let Some((members, is_joint)) = self.membership() {
            let is_known = |id| self.members.get(&id).is_some_and(|m: &Node| !m.is_removed);
            if is_joint || !members.iter().all(|member| is_known(member.id)) {
                return Some("the membership is changing".into());
            }
            if members.removed().any(is_known) {
                return Some("a removed member runs".into());
            }
        }
        let mut leaders = BTreeSet::new();
        for member in self.members.values().filter(|member| !member.is_removed) {
            let Some(running) = &member.running else {
                return Some(format!("member {:x} does not run", member.id));
            };
            if running.applied.0 != last {
                return Some(format!(
                    "member {:x} is at {:?}, not {last}",
                    member.id, running.applied
                ));
            }
            if running.is_damaged() {
                return Some(format!("member {:x} is not repaired", member.id));
            }
            leaders.insert(running.standing.leader);
            let leases = running.state.read().leases.iter().len();
            if leases > 0 {
                return Some(format!("member {:x} has {leases} leases", member.id));
            }
        }
        if leaders.len() != 1 || leaders.contains(&0) {
            return Some(format!("leaders are {leaders:?}"));
        }
        if let Some(client) = self.clients.iter().find(|client| client.asked.is_some()) {
            return Some(format!("request {:?} is in flight", client.asked));
        }
        let is_disconnected = self.env.watching.iter().any(|w| w.member.is_none());
        if is_disconnected {
            return Some("a watch has no member".into());
        }
        let is_due = self.env.watching.iter().any(|watch| watch.is_due);
        is_due.then(|| "a watch has not been polled".into())
    }
}
