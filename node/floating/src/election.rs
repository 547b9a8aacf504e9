//! One machine's part in the election for one address, as a state machine without I/O.
//!
//! ```text
//!           no holder, or a less fit one           the best bidder, and no answer to its probes
//! Standby ─────────────────────────────▶ Bidding ─────────────────────────────────────────────▶ Holding
//!    ▲                                                                                             │
//!    └──────────────────── Released ◀──────── a fitter bidder, or a better holder ─────────────────┘
//! ```
//! Heartbeats decide who may try, and ARP or NDP has the last word: nobody takes an address that a machine answers
//! for. So only a partition of the link itself leads to two holders. When they meet, the fitter one keeps the address,
//! and of two equal ones the one that has held it longer.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use siphasher::sip::SipHasher13;

use crate::heartbeat::{Entry, Sender, Stance};
use crate::neighbor::Mac;
use crate::plan::{Fitness, Purpose};

/// How often [`Election::tick`] is to be called.
pub(crate) const TICK: Duration = Duration::from_millis(50);
/// The lifetime of an address in the kernel, which so drops that of a killed or paused process.
pub(crate) const SHORT_LIFETIME: Duration = Duration::from_secs(4);
/// The lifetime while no other machine could take over, so that the address outlasts a restart.
pub(crate) const LONG_LIFETIME: Duration = Duration::from_secs(300);

const ACTIVE_INTERVAL: Duration = Duration::from_millis(200);
const STANDBY_INTERVAL: Duration = Duration::from_secs(2);
/// A holder or bidder that has been silent for this long counts as gone.
const PEER_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a machine that [seems cut off](Election::seems_cut_off) takes no address.
const CUT_OFF_PATIENCE: Duration = Duration::from_secs(10);
/// Tenures that differ by less count as equal. A heartbeat's delay makes each holder seem younger to the other.
const TENURE_TOLERANCE: Duration = Duration::from_millis(500);
/// So many probes must stay unanswered, unless the holder has said that it has released the address.
const PROBES: u8 = 3;
const PROBE_INTERVAL: Duration = Duration::from_millis(100);
/// The interval of probes while a machine outside the election answers.
const CONFLICT_INTERVAL: Duration = Duration::from_secs(1);
/// How long such a machine must have been silent.
const CONFLICT_TIMEOUT: Duration = Duration::from_secs(5);
/// The same for another cluster. A copy that was restored for a test must not step in while the original reboots.
const OTHER_CLUSTER_TIMEOUT: Duration = Duration::from_secs(3600);
/// After a change, so many announcements follow each other quickly, since any may be lost.
const BURST: u8 = 5;
const BURST_INTERVAL: Duration = Duration::from_millis(400);
/// Later ones reach the clients that were cut off during the burst.
const ANNOUNCE_INTERVAL: Duration = Duration::from_secs(5);

pub(crate) struct Election {
    pub(crate) fitness: Fitness,
    pub(crate) purpose: Purpose,
    id: u64,
    address: IpAddr,
    stance: Stance,
    /// When this machine last took the address.
    held_since: Instant,
    /// The other machine that was last seen to hold it, since this one did.
    last_holder: Option<Mac>,
    /// A machine listens for a while after its start and after a release.
    listens_until: Instant,
    peers: BTreeMap<u64, Peer>,
    /// Since when this machine has been fitter than the holder.
    fitter_since: Option<Instant>,
    conflict: Option<Conflict>,
    /// Whether any machine of this election has been seen to hold the address.
    has_had_holder: bool,
    unanswered_probes: u8,
    next_probe: Instant,
    burst_left: u8,
    next_announcement: Instant,
}

/// The ARP or NDP messages that are due.
#[derive(Default)]
pub(crate) struct Due {
    pub(crate) probe: bool,
    pub(crate) announcement: bool,
}

#[derive(Clone, Copy)]
struct Peer {
    mac: Mac,
    stance: Stance,
    rank: Rank,
    /// As of `heard`.
    tenure: Option<Duration>,
    heard: Instant,
}

/// The order of machines. The hash spreads the addresses over those that are equally fit.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    fitness: u8,
    hash: u64,
}

/// A machine outside the election that has the address.
#[derive(Clone, Copy)]
struct Conflict {
    mac: Mac,
    until: Instant,
}

/// The longest time between two heartbeats of a machine.
pub(crate) fn heartbeat_interval(stance: Stance) -> Duration {
    if stance == Stance::Standby {
        STANDBY_INTERVAL
    } else {
        ACTIVE_INTERVAL
    }
}

impl Election {
    pub(crate) fn new(id: u64, address: IpAddr, purpose: Purpose, now: Instant) -> Self {
        Self {
            fitness: Fitness::Unable,
            purpose,
            id,
            address,
            stance: Stance::Standby,
            held_since: now,
            last_holder: None,
            listens_until: now + PEER_TIMEOUT,
            peers: BTreeMap::new(),
            fitter_since: None,
            conflict: None,
            has_had_holder: false,
            unanswered_probes: 0,
            next_probe: now,
            burst_left: 0,
            next_announcement: now,
        }
    }

    /// What this machine says in a heartbeat.
    pub(crate) fn heartbeat(&self, now: Instant) -> Entry {
        let tenure = self.is_holding().then(|| now - self.held_since);
        Entry {
            tenure,
            ..self.entry()
        }
    }

    /// The part of that whose change calls for a heartbeat at once.
    pub(crate) fn entry(&self) -> Entry {
        Entry {
            address: self.address,
            stance: self.stance,
            fitness: self.fitness as u8,
            tenure: None,
        }
    }

    pub(crate) fn is_holding(&self) -> bool {
        self.stance == Stance::Holding
    }

    /// The machine from which this one has just taken the address over.
    pub(crate) fn take_predecessor(&mut self) -> Option<Mac> {
        self.last_holder.take()
    }

    /// The machine outside the election that answers for the address.
    pub(crate) fn conflict(&self) -> Option<Mac> {
        self.conflict.map(|it| it.mac)
    }

    /// Whether the address is known to lead to a machine of this election.
    pub(crate) fn is_confirmed(&self) -> bool {
        self.has_had_holder && self.conflict.is_none()
    }

    /// Whether another machine has recently been able to serve the address.
    pub(crate) fn has_standby(&self) -> bool {
        self.peers
            .values()
            .any(|it| it.rank.fitness > Fitness::Stopping as u8)
    }

    /// Whether the address is of any use on this machine once the process has ended.
    pub(crate) fn outlives_process(&self) -> bool {
        self.purpose != Purpose::Api && self.fitness != Fitness::Unable
    }

    /// Becomes the holder. The caller does so for an address that an earlier process has left.
    pub(crate) fn hold(&mut self, now: Instant) {
        self.stance = Stance::Holding;
        self.held_since = now;
        self.has_had_holder = true;
        self.begin_burst(now);
    }

    /// Ceases to be the holder. The caller does so if the kernel lacks the address.
    pub(crate) fn release(&mut self, now: Instant) {
        self.stance = Stance::Released;
        self.listens_until = now + PEER_TIMEOUT;
    }

    /// Leaves the election. The caller sends one last heartbeat.
    pub(crate) fn withdraw(&mut self, now: Instant) {
        self.fitness = Fitness::Unable;
        if self.is_holding() {
            self.release(now);
        }
    }

    /// A probe that was not sent proves nothing, so another machine gets its turn.
    pub(crate) fn on_failed_probe(&mut self, now: Instant) {
        if self.stance == Stance::Bidding {
            self.stance = Stance::Standby;
            self.listens_until = now + PEER_TIMEOUT;
        }
    }

    /// Takes in an entry of an authentic heartbeat.
    pub(crate) fn on_heartbeat(&mut self, sender: Sender, entry: Entry, now: Instant) {
        let peer = Peer {
            mac: sender.mac,
            stance: entry.stance,
            rank: self.rank_of(sender.id, entry.fitness),
            tenure: entry.tenure,
            heard: now,
        };
        self.peers.insert(sender.id, peer);
        let is_holder = entry.stance == Stance::Holding;
        self.has_had_holder |= is_holder;
        if is_holder {
            self.last_holder = Some(sender.mac);
        }
        self.conflict
            .take_if(|it| is_holder || it.mac == sender.mac);
        // Clients may have learned the other machine's MAC, as during a partition.
        if is_holder || entry.stance == Stance::Released {
            self.begin_burst(now);
        }
    }

    /// Takes in an entry that was signed with another key. It only decides how long a conflict with its sender lasts.
    pub(crate) fn on_foreign_heartbeat(&mut self, mac: Mac, entry: Entry, now: Instant) {
        let Some(conflict) = self.conflict.as_mut().filter(|it| it.mac == mac) else {
            return;
        };
        // So is a server that a recovery has left behind, or a machine that is cut off with an outdated plan.
        let is_failing =
            [Fitness::Impaired as u8, Fitness::Stopping as u8].contains(&entry.fitness);
        if entry.stance == Stance::Holding && !is_failing && !self.has_had_holder {
            conflict.until = now + OTHER_CLUSTER_TIMEOUT;
        }
        // It has withdrawn, like a worker that learns late that a Service's address has passed to a Gateway.
        if entry.stance == Stance::Released && entry.fitness == Fitness::Unable as u8 {
            conflict.until = conflict.until.min(now + CONFLICT_TIMEOUT);
        }
    }

    /// Takes in that another machine has the address, by ARP or NDP.
    pub(crate) fn on_answer(&mut self, mac: Mac, now: Instant) {
        self.unanswered_probes = 0;
        let is_peer = self.peers.values().any(|it| it.mac == mac);
        if is_peer || now < self.listens_until || self.best(Stance::Holding, now).is_some() {
            return;
        }
        let earlier = self.conflict.map_or(now, |it| it.until);
        let until = earlier.max(now + CONFLICT_TIMEOUT);
        self.conflict = Some(Conflict { mac, until });
    }

    /// Advances the election. The caller then adds or removes the address, before it sends anything.
    pub(crate) fn tick(&mut self, now: Instant) -> Due {
        self.peers.retain(|_, it| now < it.heard + LONG_LIFETIME);
        self.conflict.take_if(|it| now >= it.until);
        let mut due = Due::default();
        if self.is_holding() {
            if self.is_outranked(now) {
                self.release(now);
            }
        } else if now >= self.listens_until {
            due.probe = self.campaign(now);
        }
        if self.conflict.is_some() && now >= self.next_probe {
            self.next_probe = now + CONFLICT_INTERVAL;
            due.probe = true;
        }
        if self.is_holding() && now >= self.next_announcement {
            self.burst_left = self.burst_left.saturating_sub(1);
            let is_settled = self.burst_left == 0;
            self.next_announcement = now
                + if is_settled {
                    ANNOUNCE_INTERVAL
                } else {
                    BURST_INTERVAL
                };
            due.announcement = true;
            // It finds a machine that has been given the address since.
            due.probe |= is_settled;
        }
        due
    }

    fn is_outranked(&self, now: Instant) -> bool {
        let own = self.own_rank();
        let is_better = |peer: &Peer| {
            let own_tenure = peer.heard.saturating_duration_since(self.held_since);
            match peer.tenure.filter(|_| peer.rank.fitness == own.fitness) {
                Some(tenure) if tenure > own_tenure => true,
                Some(tenure) if tenure + TENURE_TOLERANCE < own_tenure => false,
                _ => peer.rank > own,
            }
        };
        self.live(Stance::Holding, now).any(is_better)
            || self
                .best(Stance::Bidding, now)
                .is_some_and(|it| it.fitness > own.fitness)
    }

    /// Bids for the address or takes it. Returns whether a probe is due.
    fn campaign(&mut self, now: Instant) -> bool {
        let holder = self.best(Stance::Holding, now);
        let is_wanted = self.may_replace(holder, now)
            && self.conflict.is_none()
            && self.fitness != Fitness::Stopping;
        self.stance = if is_wanted {
            Stance::Bidding
        } else {
            Stance::Standby
        };
        if !is_wanted
            || holder.is_some()
            || self.seems_cut_off(now)
            || self.best(Stance::Bidding, now) > Some(self.own_rank())
        {
            self.unanswered_probes = 0;
            return false;
        }
        if now < self.next_probe {
            return false;
        }
        // After a pause of this process, the earlier probes say nothing about the present.
        if now > self.next_probe + PEER_TIMEOUT / 2 {
            self.unanswered_probes = 0;
        }
        let is_handover = self.best(Stance::Released, now).is_some();
        let required = if is_handover { 1 } else { PROBES };
        if self.unanswered_probes >= required {
            self.unanswered_probes = 0;
            self.hold(now);
            return false;
        }
        self.unanswered_probes += 1;
        self.next_probe = now + PROBE_INTERVAL;
        true
    }

    /// Whether several peers have just fallen silent together. They would bid too if only the holder were gone, so this
    /// machine's own link has probably failed. If it took the address, it would draw clients away when the link returns.
    fn seems_cut_off(&self, now: Instant) -> bool {
        let Some(last) = self.peers.values().map(|it| it.heard).max() else {
            return false;
        };
        let able = self
            .peers
            .values()
            .filter(|it| it.rank.fitness > Fitness::Stopping as u8);
        let were_alive =
            able.filter(|it| it.heard + heartbeat_interval(it.stance) + PEER_TIMEOUT > last);
        now < last + CUT_OFF_PATIENCE && now >= last + PEER_TIMEOUT && were_alive.count() > 1
    }

    fn may_replace(&mut self, holder: Option<Rank>, now: Instant) -> bool {
        let Some(weaker) = holder.filter(|it| it.fitness < self.fitness as u8) else {
            self.fitter_since = None;
            return holder.is_none();
        };
        let since = *self.fitter_since.get_or_insert(now);
        weaker.fitness != Fitness::Impaired as u8 || now >= since + self.patience()
    }

    /// How long an impaired holder is left alone. When the API fails or returns for all machines, they notice it at
    /// different times, and workers later than servers.
    fn patience(&self) -> Duration {
        match self.purpose {
            Purpose::Api | Purpose::Gateway => Duration::from_secs(4),
            Purpose::Service => Duration::from_secs(30),
        }
    }

    fn begin_burst(&mut self, now: Instant) {
        self.burst_left = BURST;
        self.next_announcement = now;
    }

    /// The highest rank among the live peers with a stance.
    fn best(&self, stance: Stance, now: Instant) -> Option<Rank> {
        self.live(stance, now).map(|it| it.rank).max()
    }

    fn live(&self, stance: Stance, now: Instant) -> impl Iterator<Item = &Peer> {
        let peers = self.peers.values();
        peers.filter(move |it| it.stance == stance && now < it.heard + PEER_TIMEOUT)
    }

    fn own_rank(&self) -> Rank {
        self.rank_of(self.id, self.fitness as u8)
    }

    fn rank_of(&self, id: u64, fitness: u8) -> Rank {
        let hasher = SipHasher13::new_with_keys(id, 0);
        let hash = match self.address {
            IpAddr::V4(address) => hasher.hash(&address.octets()),
            IpAddr::V6(address) => hasher.hash(&address.octets()),
        };
        Rank { fitness, hash }
    }
}
