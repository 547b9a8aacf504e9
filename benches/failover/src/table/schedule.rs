//! The rows of the failure table, and their seeded order.

#[cfg(test)]
mod tests;

use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rand::{Rng as _, SeedableRng as _};

/// The TTL of sessions and locks in seconds. Go's client renews after a third of it, and needs up to 16 s to notice
/// that its member is silent. With less, the table would count the client's losses as the server's.
pub(super) const TTL: u32 = 27;

/// A kind of fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// SIGKILL.
    Killed,
    /// SIGSTOP.
    Hung,
    /// The member reaches neither peers nor clients.
    CutFromAll,
    /// The member reaches only clients.
    CutFromPeers,
    /// The member sends to its peers but receives nothing.
    OneWay,
    /// The member can dial its peers, but they cannot dial it.
    NotDialable,
    /// The peers can dial the member, but it cannot dial them.
    CannotDial,
    /// The member's file system is frozen most of the time.
    SlowDisk,
    /// The member's file system is frozen.
    StalledDisk,
    /// The member's file system is full, while large values are written.
    FullDisk,
    /// The member's link to its peers has 1 Mbit/s, and one large value is written.
    SlowLink,
    /// The member is removed from the cluster, and later replaced.
    Removed,
    /// All members are this many milliseconds of round trip apart.
    Distance(u64),
    /// All members are killed, and one starts alone.
    NoQuorum,
    /// A fourth member is added, but starts as a cluster of its own.
    FailedJoin,
}

/// Whom a fault hits, by its role when the row starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    /// The leader.
    Leader,
    /// One follower.
    Follower,
    /// No single member.
    Cluster,
}

/// One fault with its circumstances.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Row {
    /// The injected fault.
    pub fault: Fault,
    /// Whom it hits.
    pub target: Target,
    /// Whether clients log in, and all connections use TLS.
    pub secure: bool,
    /// The wait before the fault, which moves it against heartbeats and renewals.
    pub delay: Duration,
    /// How long the fault lasts.
    pub hold: Duration,
}

const OF_ONE_MEMBER: [Fault; 12] = [
    Fault::Killed,
    Fault::Hung,
    Fault::CutFromAll,
    Fault::CutFromPeers,
    Fault::OneWay,
    Fault::NotDialable,
    Fault::CannotDial,
    Fault::SlowDisk,
    Fault::StalledDisk,
    Fault::FullDisk,
    Fault::SlowLink,
    Fault::Removed,
];

const OF_THE_CLUSTER: [[Fault; 2]; 2] = [
    [Fault::Distance(10), Fault::Distance(100)],
    [Fault::NoQuorum, Fault::FailedJoin],
];

/// All rows. They come in pairs, such as a fault at the leader and at a follower, of which the seed makes one secure.
///
/// Rows that can share a cluster are adjacent, and one that spoils it is their last.
#[must_use]
pub fn schedule(seed: u64) -> Vec<Row> {
    let mut random = StdRng::seed_from_u64(seed);
    let of_members = OF_ONE_MEMBER.map(|f| [(f, Target::Leader), (f, Target::Follower)]);
    let of_cluster = OF_THE_CLUSTER.map(|pair| pair.map(|fault| (fault, Target::Cluster)));
    let mut rows = Vec::new();
    for pair in of_members.into_iter().chain(of_cluster) {
        let first: bool = random.random();
        for ((fault, target), secure) in pair.into_iter().zip([first, !first]) {
            rows.push(Row {
                fault,
                target,
                secure,
                delay: Duration::from_millis(random.random_range(0..200)),
                hold: hold(fault),
            });
        }
    }
    rows.shuffle(&mut random);
    rows.sort_by_key(|row| (row.secure, row.fault.spoils_cluster()));
    rows
}

impl Row {
    /// The name in reports and for `--only`, such as `killed-leader`.
    #[must_use]
    pub(crate) fn name(&self) -> String {
        let fault = match self.fault {
            Fault::Killed => "killed",
            Fault::Hung => "hung",
            Fault::CutFromAll => "cut-from-all",
            Fault::CutFromPeers => "cut-from-peers",
            Fault::OneWay => "one-way",
            Fault::NotDialable => "not-dialable",
            Fault::CannotDial => "cannot-dial",
            Fault::SlowDisk => "slow-disk",
            Fault::StalledDisk => "stalled-disk",
            Fault::FullDisk => "full-disk",
            Fault::SlowLink => "slow-link",
            Fault::Removed => "removed",
            Fault::Distance(millis) => &format!("distance-{millis}ms"),
            Fault::NoQuorum => "no-quorum",
            Fault::FailedJoin => "failed-join",
        };
        match self.target {
            Target::Leader => format!("{fault}-leader"),
            Target::Follower => format!("{fault}-follower"),
            Target::Cluster => fault.to_owned(),
        }
    }
}

impl Fault {
    /// Whether the cluster is left with so much data that it would distort later rows.
    pub(super) fn spoils_cluster(self) -> bool {
        self == Fault::FullDisk
    }
}

/// A fault outlasts the sessions' TTL wherever it could keep a client from renewing.
fn hold(fault: Fault) -> Duration {
    Duration::from_secs(match fault {
        Fault::SlowDisk | Fault::FailedJoin => 5,
        Fault::Distance(_) => 10,
        _ => u64::from(TTL) + 3,
    })
}
