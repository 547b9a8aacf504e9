//! Benchmark workloads, one file each, and their shared options.
//!
//! Each gets a [`Stage`] with an empty cluster, prepares it, opens a window, runs, and returns one row per phase. It
//! also checks the responses: revisions must grow, counts must be exact, and the store's revision must advance by
//! exactly the number of writes.

pub(crate) mod crowd;
mod fill;
pub(crate) mod idle;
pub(crate) mod lease_keepalive;
pub(crate) mod million;
pub(crate) mod put;
pub(crate) mod range;
mod stage;
pub(crate) mod txn_mixed;
pub(crate) mod txn_put;
pub(crate) mod upkeep;
pub(crate) mod watch;
pub(crate) mod watch_latency;

use std::time::Duration;

use clap::{Args, Subcommand};

pub(crate) use self::stage::Stage;
use crate::cluster::Connect;
use crate::drive::Budget;
use crate::keys::Keys;
use crate::metric::Row;

/// How much traffic of which kind; every workload that loops over requests has these.
#[derive(Debug, Clone, Args)]
pub struct Traffic {
    /// Number of clients, each with one request in flight
    #[arg(long, default_value_t = 1)]
    pub clients: usize,
    /// TCP connections the clients share; 0: one for every ten clients
    #[arg(long, default_value_t = 0)]
    pub connections: usize,
    /// Members that the clients connect to [default: the leader for one client, all for several]
    #[arg(long, value_enum)]
    pub connect: Option<Connect>,
    /// Requests to make [default: 10000 unless --seconds is given]
    #[arg(long)]
    pub total: Option<u64>,
    /// Seconds to run; with --total, whichever limit is reached first
    #[arg(long)]
    pub seconds: Option<f64>,
    /// Bytes in each value
    #[arg(long, default_value_t = 256)]
    pub value_size: usize,
    /// Use a different random value for each put, so that nothing compresses
    #[arg(long)]
    pub distinct_values: bool,
    /// Number of different keys
    #[arg(long, default_value_t = 100_000)]
    pub key_space_size: u64,
    /// Visit the keys in order instead of at random
    #[arg(long)]
    pub sequential: bool,
    /// Random seed for keys and values
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// Number of warm-up requests [default: as many as clients, but at least 100]
    #[arg(long)]
    pub warmup: Option<u64>,
}

impl Default for Traffic {
    fn default() -> Self {
        Self {
            clients: 1,
            connections: 0,
            connect: None,
            total: None,
            seconds: None,
            value_size: 256,
            distinct_values: false,
            key_space_size: 100_000,
            sequential: false,
            seed: 1,
            warmup: None,
        }
    }
}

impl Traffic {
    /// The connections to open: never more than clients, never none.
    pub(crate) fn pool_size(&self) -> usize {
        match self.connections {
            0 => self.clients.div_ceil(10),
            some => some.min(self.clients),
        }
        .max(1)
    }

    fn budget(&self) -> Budget {
        let total = match (self.total, self.seconds) {
            (None, None) => Some(10_000),
            (total, _) => total,
        };
        Budget {
            total,
            time: self
                .seconds
                .map(|seconds| Duration::from_secs_f64(seconds.max(0.0))),
        }
    }

    fn keys(&self) -> Keys {
        let keys = Keys::new(
            self.seed,
            self.key_space_size,
            self.sequential,
            self.value_size,
        );
        match self.distinct_values {
            true => keys.with_distinct_values(),
            false => keys,
        }
    }
}

/// What can be measured.
#[derive(Debug, Clone, Subcommand)]
pub enum Workload {
    /// Puts of single keys
    Put(put::Put),
    /// Reads: single keys, or all of them with a limit or as a count
    Range(range::Range),
    /// Transactions of puts
    TxnPut(txn_put::TxnPut),
    /// Transactions that put or read a range with a limit
    TxnMixed(txn_mixed::TxnMixed),
    /// Many watchers on keys that many clients change
    Watch(watch::Watch),
    /// Many watchers on one key: the time from a put to its event
    WatchLatency(watch_latency::WatchLatency),
    /// Keep-alives of many leases
    LeaseKeepalive(lease_keepalive::LeaseKeepalive),
    /// Startup time and idle memory on an empty directory
    Idle(idle::Idle),
    /// A million keys: load, restart, read the first ten, read all
    Million(million::Million),
    /// Lease renewals, lists and gets while many clients write
    Crowd(crowd::Crowd),
    /// Puts during a compaction and during a snapshot
    Upkeep(upkeep::Upkeep),
}

impl Workload {
    /// Runs on a cluster whose directories are empty.
    pub async fn run(&self, stage: &mut Stage<'_>) -> anyhow::Result<Vec<Row>> {
        match self {
            Self::Put(put) => put.run(stage).await,
            Self::Range(range) => range.run(stage).await,
            Self::TxnPut(txn_put) => txn_put.run(stage).await,
            Self::TxnMixed(txn_mixed) => txn_mixed.run(stage).await,
            Self::Watch(watch) => watch.run(stage).await,
            Self::WatchLatency(latency) => latency.run(stage).await,
            Self::LeaseKeepalive(lease) => lease.run(stage).await,
            Self::Idle(idle) => idle.run(stage).await,
            Self::Million(million) => million.run(stage).await,
            Self::Crowd(crowd) => crowd.run(stage).await,
            Self::Upkeep(upkeep) => upkeep.run(stage).await,
        }
    }

    /// The row name of a single workload.
    pub fn name(&self) -> String {
        match self {
            Self::Put(put) => format!("put, {}", put.traffic.describe()),
            Self::Range(range) => range.name(),
            Self::TxnPut(txn_put) => format!("txn-put, {}", txn_put.traffic.describe()),
            Self::TxnMixed(txn_mixed) => format!("txn-mixed, {}", txn_mixed.traffic.describe()),
            Self::Watch(_) => "watch".into(),
            Self::WatchLatency(latency) => format!("watch-latency, {} watchers", latency.watchers),
            Self::LeaseKeepalive(lease) => format!("lease-keepalive, {} leases", lease.leases),
            Self::Idle(_) => "idle".into(),
            Self::Million(million) => format!("{} keys", million.keys),
            Self::Crowd(crowd) => format!("beside {} clients that put", crowd.writers),
            Self::Upkeep(upkeep) => format!("{} revisions", upkeep.revisions),
        }
    }
}

impl Traffic {
    fn describe(&self) -> String {
        match self.clients {
            1 => "1 client".into(),
            clients => format!("{clients} clients"),
        }
    }
}
