//! The parameters that a seed determines before the run: cluster size, load and fault rates.

use crate::network::Conditions;
use crate::random::Random;
use crate::timeline::{MS, SECOND, Time};

/// A raft tick.
pub(crate) const TICK: Time = 100 * MS;
/// Ticks of an election time-out.
pub(crate) const ELECTION_TICKS: usize = 10;

/// The parameters of a run, derived from its seed.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    /// The initial number of members.
    pub(crate) members: u64,
    /// Whether Raft's PreVote is enabled.
    pub(crate) pre_vote: bool,
    /// How long faults are injected. Afterwards the cluster must converge.
    pub(crate) trouble: Time,
    /// Clients that read and write.
    pub(crate) clients: usize,
    /// Clients that watch.
    pub(crate) watchers: usize,
    /// Different keys.
    pub(crate) keys: u64,
    /// A client's mean delay between requests.
    pub(crate) think: Time,
    /// Bytes of values at most.
    pub(crate) value_bytes: u64,
    /// The network conditions.
    pub(crate) weather: Conditions,
    /// The mean fsync latency.
    pub(crate) sync: Time,
    /// The fault rates.
    pub(crate) faults: Faults,
    /// Entries between checkpoints.
    pub(crate) checkpoint_entries: u64,
    /// Entries kept for members that lag.
    pub(crate) catchup_entries: usize,
    /// Size of a segment of the log.
    pub(crate) segment_bytes: u64,
}

/// The relative weight of each fault, and their frequency.
#[derive(Clone, Debug)]
pub(crate) struct Faults {
    /// The mean time between faults.
    pub(crate) every: Time,
    /// A member loses its power or its process.
    pub(crate) crash: u64,
    /// A member is paused for a while.
    pub(crate) pause: u64,
    /// Links are cut.
    pub(crate) cut: u64,
    /// A disk becomes slow.
    pub(crate) slow_disk: u64,
    /// A disk becomes full.
    pub(crate) full_disk: u64,
    /// A disk fails to sync.
    pub(crate) bad_disk: u64,
    /// A member's clock jumps.
    pub(crate) leap: u64,
    /// Leadership is handed over.
    pub(crate) transfer: u64,
    /// The membership changes.
    pub(crate) member: u64,
    /// Two members campaign at once while others lose power.
    pub(crate) duel: u64,
}

impl Faults {
    /// The sum of the weights.
    pub(crate) fn sum(&self) -> u64 {
        let Self {
            every: _,
            crash,
            pause,
            cut,
            slow_disk,
            full_disk,
            bad_disk,
            leap: clock_jump,
            transfer,
            member,
            duel,
        } = self;
        let disks = slow_disk + full_disk + bad_disk;
        crash + pause + cut + disks + clock_jump + transfer + member + duel
    }
}

impl Plan {
    /// The plan of a seed.
    pub(crate) fn of(random: &mut Random) -> Self {
        let members = match random.below(20) {
            0 => 1,
            1..=13 => 3,
            _ => 5,
        };
        let is_reliable = random.chance(400);
        let conditions = Conditions {
            delay: random.between(200, 8 * MS),
            lost: if is_reliable { 0 } else { random.below(100) },
            doubled: if is_reliable { 0 } else { random.below(60) },
            late: if is_reliable { 0 } else { random.below(100) },
        };
        let mut weight = |often: u64| match random.chance(600) {
            true => 1 + random.below(often),
            false => 0,
        };
        let faults = Faults {
            crash: weight(6),
            pause: weight(5),
            cut: weight(6),
            slow_disk: weight(3),
            full_disk: weight(2),
            bad_disk: weight(2),
            leap: weight(2),
            transfer: weight(3),
            member: weight(4),
            duel: weight(4),
            every: 0,
        };
        let faults = Faults {
            every: random.between(400, 2500) * MS,
            ..faults
        };
        let is_bulky = random.chance(60);
        Self {
            members,
            pre_vote: random.chance(700),
            trouble: random.between(6, 16) * SECOND,
            clients: random.between(2, 4) as usize,
            watchers: random.between(1, 3) as usize,
            keys: random.between(2, 8),
            think: random.between(15, 150) * MS,
            value_bytes: if is_bulky {
                20_000
            } else {
                random.between(8, 700)
            },
            weather: conditions,
            sync: match random.chance(300) {
                true => random.between(10 * MS, 80 * MS),
                false => random.between(100, 4 * MS),
            },
            faults,
            checkpoint_entries: random.between(5, 80),
            catchup_entries: random.between(0, 40) as usize,
            segment_bytes: random.between(16, 96) * 1024,
        }
    }
}
