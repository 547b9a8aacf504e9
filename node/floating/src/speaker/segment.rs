//! The elections on one interface, connected to its sockets and its addresses.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use faults::FailureLog;

use crate::election::{Election, LONG_LIFETIME, SHORT_LIFETIME, heartbeat_interval};
use crate::heartbeat::{self, Entry, Heartbeat, Sender};
use crate::host::{self, Interface, Owner};
use crate::neighbor::Mac;
use crate::plan::{Key, Plan};
use crate::sockets::{self, Sockets};

pub(super) struct Segment {
    device: Device,
    seats: BTreeMap<IpAddr, Seat>,
}

/// An election with its heartbeats.
struct Seat {
    election: Election,
    key: Key,
    sent: Option<Entry>,
    next_heartbeat: Instant,
}

/// Carries out what the elections decide.
struct Device {
    owner: Owner,
    index: u32,
    sender: Sender,
    sockets: Sockets,
    failures: FailureLog,
}

impl Segment {
    pub(super) fn open(owner: Owner, interface: Interface) -> io::Result<Self> {
        let device = Device {
            owner,
            index: interface.index,
            sender: Sender {
                id: rand::random(),
                mac: interface.mac,
            },
            sockets: Sockets::open(interface)?,
            failures: FailureLog::default(),
        };
        Ok(Self {
            device,
            seats: BTreeMap::new(),
        })
    }

    /// Leaves the elections for addresses that the caller has removed from the interface.
    pub(super) fn withdraw(&mut self, is_gone: impl Fn(&IpAddr) -> bool, now: Instant) {
        for (_, seat) in self
            .seats
            .iter_mut()
            .filter(|(address, _)| is_gone(address))
        {
            seat.election.withdraw(now);
            self.device.send(&[seat.election.entry()], &seat.key);
        }
        self.seats.retain(|address, _| !is_gone(address));
    }

    /// Takes in the claims, and renews the addresses that are held. `assigned` are those that the kernel has.
    pub(super) fn follow(&mut self, plan: Plan, assigned: &BTreeSet<IpAddr>, now: Instant) {
        for (address, claim) in plan {
            let is_assigned = assigned.contains(&address);
            let seat = self.seats.entry(address).or_insert_with(|| Seat {
                election: Election::new(self.device.sender.id, address, claim.purpose, now),
                key: claim.key.clone(),
                sent: None,
                next_heartbeat: now,
            });
            seat.key = claim.key;
            let election = &mut seat.election;
            election.fitness = claim.fitness;
            election.purpose = claim.purpose;
            if is_assigned && !election.is_holding() {
                election.hold(now);
            }
            if is_assigned {
                self.device.assign(address, lifetime(election));
            } else if election.is_holding() {
                tracing::warn!(%address, "a floating address has expired or was removed");
                election.release(now);
            }
        }
    }

    /// Returns the addresses that this machine has just taken.
    pub(super) fn tick(&mut self, now: Instant) -> Vec<IpAddr> {
        for heartbeat in self.device.sockets.heartbeats() {
            // Some switches reflect broadcasts.
            if heartbeat.sender.id != self.device.sender.id {
                self.receive(&heartbeat, now);
            }
        }
        for answer in self.device.sockets.answers() {
            // Another interface of this machine on the same link answers for its addresses too.
            if let Some(seat) = self.seats.get_mut(&answer.address)
                && !(seat.election.is_holding() && sockets::is_own(answer.mac))
            {
                seat.election.on_answer(answer.mac, now);
            }
        }
        let mut taken = Vec::new();
        for (address, seat) in &mut self.seats {
            let was_holding = seat.election.is_holding();
            self.device.advance(*address, &mut seat.election, now);
            if seat.election.is_holding() && !was_holding {
                taken.push(*address);
            }
        }
        let is_due =
            |seat: &Seat| now >= seat.next_heartbeat || seat.sent != Some(seat.election.entry());
        if self.seats.values().any(is_due) {
            self.send_heartbeats(now);
        }
        taken
    }

    pub(super) fn conflicts(&self) -> impl Iterator<Item = (IpAddr, Mac)> {
        self.seats
            .iter()
            .filter_map(|(address, seat)| Some((*address, seat.election.conflict()?)))
    }

    pub(super) fn confirmed(&self) -> impl Iterator<Item = IpAddr> {
        let seats = self
            .seats
            .iter()
            .filter(|(_, seat)| seat.election.is_confirmed());
        seats.map(|(address, _)| *address)
    }

    pub(super) fn awaits_handover(&self) -> bool {
        self.seats
            .values()
            .any(|it| it.election.is_holding() && it.election.has_standby())
    }

    /// Keeps the addresses that nobody has taken over for the next process.
    pub(super) fn leave(&self) {
        for (address, seat) in &self.seats {
            if seat.election.is_holding() && seat.election.outlives_process() {
                self.device.assign(*address, LONG_LIFETIME);
            }
        }
    }

    fn receive(&mut self, heartbeat: &Heartbeat, now: Instant) {
        let mut verdicts = BTreeMap::new();
        for entry in &heartbeat.entries {
            let Some(seat) = self.seats.get_mut(&entry.address) else {
                continue;
            };
            let verdict = verdicts.entry(seat.key.clone());
            if *verdict.or_insert_with_key(|key| heartbeat.is_signed_with(key)) {
                seat.election.on_heartbeat(heartbeat.sender, *entry, now);
            } else {
                seat.election
                    .on_foreign_heartbeat(heartbeat.sender.mac, *entry, now);
            }
        }
    }

    fn send_heartbeats(&mut self, now: Instant) {
        let mut by_key: BTreeMap<&Key, Vec<Entry>> = BTreeMap::new();
        for seat in self.seats.values_mut() {
            let entry = seat.election.entry();
            seat.sent = Some(entry);
            seat.next_heartbeat = now + heartbeat_interval(entry.stance);
            by_key
                .entry(&seat.key)
                .or_default()
                .push(seat.election.heartbeat(now));
        }
        for (key, entries) in by_key {
            self.device.send(&entries, key);
        }
    }
}

impl Device {
    fn advance(&self, address: IpAddr, election: &mut Election, now: Instant) {
        let was_holding = election.is_holding();
        let due = election.tick(now);
        if election.is_holding() && !was_holding {
            if !self.assign(address, SHORT_LIFETIME) {
                return election.release(now);
            }
            // A move breaks connections, so it is in the log by default.
            match election.take_predecessor() {
                Some(from) => tracing::warn!(%address, %from, "took a floating address over"),
                None => tracing::info!(%address, "took a floating address"),
            }
        } else if was_holding && !election.is_holding() {
            match host::unassign(self.index, address) {
                Ok(()) => tracing::info!(%address, "released a floating address"),
                Err(error) => self
                    .failures
                    .warn("remove the floating address", address, error),
            }
        }
        if due.announcement {
            let sent = self.sockets.announce(address);
            self.failures
                .track("announce the floating address", address, &sent);
        }
        if due.probe {
            let sent = self.sockets.probe(address);
            self.failures
                .track("probe the floating address", address, &sent);
            if sent.is_err() {
                election.on_failed_probe(now);
            }
        }
    }

    /// Returns whether it has succeeded.
    fn assign(&self, address: IpAddr, lifetime: Duration) -> bool {
        let assigned = host::assign(self.owner, self.index, address, lifetime);
        self.failures
            .track("assign the floating address", address, &assigned);
        assigned.is_ok()
    }

    fn send(&self, entries: &[Entry], key: &Key) {
        for frame in heartbeat::frames(self.sender, entries, key) {
            let sent = self.sockets.send_heartbeat(&frame);
            self.failures
                .track("send a heartbeat from", self.sender.mac, &sent);
        }
    }
}

fn lifetime(election: &Election) -> Duration {
    if election.outlives_process() && !election.has_standby() {
        LONG_LIFETIME
    } else {
        SHORT_LIFETIME
    }
}
