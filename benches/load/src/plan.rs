//! Benchmark plans: the workloads and goals for one member and for a cluster, the overload plan, and a smoke test.

use crate::compare::Case;
use crate::metric::Metric;
use crate::workload::Traffic;
use crate::workload::Workload;
use crate::workload::crowd::Crowd;
use crate::workload::idle::Idle;
use crate::workload::lease_keepalive::LeaseKeepalive;
use crate::workload::million::Million;
use crate::workload::put::Put;
use crate::workload::range::{Consistency, Range};
use crate::workload::txn_mixed::TxnMixed;
use crate::workload::txn_put::TxnPut;
use crate::workload::upkeep::Upkeep;
use crate::workload::watch::Watch;
use crate::workload::watch_latency::WatchLatency;

/// A target for the ratio of ours to etcd's: an upper bound, or a lower one where more is better.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Goal {
    /// The row, by its name.
    pub row: &'static str,
    /// What is compared.
    pub metric: Metric,
    /// A weaker, minimum acceptable ratio, if there is one.
    pub bar: Option<f64>,
    /// The target ratio.
    pub goal: f64,
}

impl Goal {
    /// Whether a ratio is as good as `bound`, the goal or the bar.
    pub(crate) fn reaches(&self, ratio: f64, bound: f64) -> bool {
        if self.metric.more_is_better() {
            ratio >= bound
        } else {
            ratio <= bound
        }
    }

    /// `bound` as a condition.
    pub(crate) fn condition(&self, bound: f64) -> String {
        let comparison = if self.metric.more_is_better() {
            ">="
        } else {
            "<="
        };
        format!("{comparison} {bound}")
    }
}

const PUT_1: &str = "put, 1 client";
const PUT_16: &str = "put, 16 clients";
const PUT_1000: &str = "put, 1,000 clients";
const GET_1: &str = "linearizable get, 1 client";
const GET_1000: &str = "linearizable get, 1,000 clients";
const SERIALIZABLE_1: &str = "serializable get, 1 client";
const SERIALIZABLE_1000: &str = "serializable get, 1,000 clients";
const TXN_PUT: &str = "txn-put, 1,000 clients";
const LIMIT: &str = "range limit 10 of 100,000 keys";
const COUNT: &str = "count of 100,000 keys";
const MIXED: &str = "1 put : 4 ranges with limit, 100 clients";
const PUT_16K: &str = "put 16 KiB, 100 clients";
const PUT_64K: &str = "put 64 KiB, 10 clients";
const IDLE: &str = "idle";
const WATCHERS: &str = "1,000 watchers, one stream each";
const WATCH: &str = "1,000 watchers on 100 keys";
const WATCH_LATENCY: &str = "100 watchers, 100 puts/s";
const LEASE: &str = "keepalive of 10,000 leases";
const MILLION: &str = "1M keys";
const CROWD: &str = "40 clients beside 1,000 that put";
const UPKEEP: &str = "1M revisions";

const CLUSTER_PUT_1: &str = "put, 1 client on the leader";
const CLUSTER_PUT_1000: &str = "put, 1,000 clients on all members";
const CLUSTER_GET_1: &str = "linearizable get, 1 client on the leader";
const CLUSTER_GET_1000: &str = "linearizable get, 1,000 clients on all members";
const CLUSTER_TXN_PUT: &str = "txn-put, 1,000 clients on all members";

pub(crate) const fn goal(row: &'static str, metric: Metric, bar: Option<f64>, goal: f64) -> Goal {
    Goal {
        row,
        metric,
        bar,
        goal,
    }
}

/// The goals for one member.
pub(crate) const GOALS: &[Goal] = &[
    goal(PUT_1, Metric::P50Us, None, 0.6),
    goal(PUT_1, Metric::CpuUsPerOp, None, 0.35),
    goal(PUT_1, Metric::WrittenBytesPerOp, Some(0.6), 0.3),
    goal(PUT_16, Metric::CpuUsPerOp, None, 0.45),
    goal(PUT_1000, Metric::CpuUsPerOp, Some(0.8), 0.3),
    goal(PUT_1000, Metric::P99Us, None, 0.7),
    goal(PUT_1000, Metric::WrittenBytesPerOp, Some(0.6), 0.6),
    goal(PUT_1000, Metric::RssMib, Some(0.6), 0.4),
    goal(GET_1, Metric::CpuUsPerOp, Some(0.8), 0.35),
    goal(GET_1000, Metric::CpuUsPerOp, Some(0.8), 0.3),
    goal(TXN_PUT, Metric::CpuUsPerOp, None, 0.5),
    goal(LIMIT, Metric::CpuUsPerOp, None, 0.02),
    goal(COUNT, Metric::CpuUsPerOp, None, 0.02),
    goal(MIXED, Metric::CpuUsPerOp, Some(0.1), 0.05),
    goal(PUT_16K, Metric::CpuUsPerOp, None, 0.5),
    goal(PUT_16K, Metric::RssMib, None, 0.4),
    goal(PUT_64K, Metric::OpsPerSecond, None, 1.3),
    goal(IDLE, Metric::RssMib, Some(0.6), 0.4),
    goal(IDLE, Metric::ListeningMs, None, 0.4),
    goal(WATCHERS, Metric::CpuUsPerOp, None, 0.5),
    goal(WATCHERS, Metric::P99Us, None, 0.5),
    goal(WATCHERS, Metric::RssMib, None, 0.4),
    // A store may put off writing until a short run is over; a million puts take long enough to
    // show what each of them costs in the end.
    goal("1M keys: load", Metric::WrittenBytesPerOp, Some(0.6), 0.6),
    goal("1M keys: load", Metric::CpuUsPerOp, Some(0.8), 0.55),
    goal("1M keys: restart", Metric::ReadyMs, None, 0.3),
    goal("1M keys: restart", Metric::RssMib, None, 0.3),
    goal("1M keys: first 10", Metric::CpuUsPerOp, None, 0.01),
    goal("1M keys: full range", Metric::P50Us, None, 0.5),
    goal("1M keys: full range", Metric::PeakRssMib, None, 0.5),
    goal(
        "40 clients beside 1,000 that put: get",
        Metric::P99Us,
        None,
        0.2,
    ),
    goal("1M revisions: compaction", Metric::TimesQuietP99, None, 2.0),
    goal("1M revisions: snapshot", Metric::TimesQuietP99, None, 2.0),
];

/// The goals for three members.
pub(crate) const CLUSTER_GOALS: &[Goal] = &[
    goal(CLUSTER_PUT_1, Metric::CpuUsPerOp, Some(0.7), 0.35),
    goal(CLUSTER_PUT_1, Metric::OpsPerSecond, Some(1.2), 1.5),
    goal(CLUSTER_PUT_1000, Metric::CpuUsPerOp, Some(0.7), 0.45),
    goal(CLUSTER_PUT_1000, Metric::OpsPerSecond, Some(1.2), 1.5),
    goal(CLUSTER_GET_1, Metric::CpuUsPerOp, Some(0.7), 0.4),
    goal(CLUSTER_GET_1, Metric::OpsPerSecond, Some(1.2), 1.2),
    goal(CLUSTER_GET_1000, Metric::CpuUsPerOp, Some(0.7), 0.45),
    goal(CLUSTER_GET_1000, Metric::OpsPerSecond, Some(1.2), 1.2),
    goal(CLUSTER_TXN_PUT, Metric::CpuUsPerOp, Some(0.7), 0.7),
    goal(CLUSTER_TXN_PUT, Metric::OpsPerSecond, Some(1.2), 1.2),
];

fn total(clients: usize, total: u64) -> Traffic {
    Traffic {
        clients,
        total: Some(total),
        ..Traffic::default()
    }
}

/// Like `total`, but with a time limit for busy machines. Only for loads whose cost per request does not depend on the
/// number of earlier requests.
fn total_within(clients: usize, requests: u64, seconds: f64) -> Traffic {
    Traffic {
        seconds: Some(seconds),
        ..total(clients, requests)
    }
}

fn seconds(clients: usize, seconds: f64) -> Traffic {
    Traffic {
        clients,
        seconds: Some(seconds),
        ..Traffic::default()
    }
}

fn put(traffic: Traffic) -> Workload {
    Workload::Put(Put {
        traffic,
        is_filled: false,
    })
}

fn txn_put(traffic: Traffic, txn_ops: u64) -> Workload {
    Workload::TxnPut(TxnPut { traffic, txn_ops })
}

fn get(consistency: Consistency, traffic: Traffic) -> Workload {
    Workload::Range(Range {
        traffic,
        consistency,
        ..Range::default()
    })
}

/// The cases and goals for a cluster of this size.
pub(crate) fn table(nodes: usize) -> (Vec<Case>, &'static [Goal]) {
    match nodes {
        1 => (single(), GOALS),
        3 => (cluster(), CLUSTER_GOALS),
        _ => (cluster(), &[]),
    }
}

/// The table of several nodes.
fn cluster() -> Vec<Case> {
    use Consistency::Linearizable;
    vec![
        Case::new(CLUSTER_PUT_1, put(total_within(1, 5_000, 15.0))),
        Case::new(CLUSTER_PUT_1000, put(total(1_000, 100_000))),
        Case::new(
            CLUSTER_GET_1,
            get(Linearizable, total_within(1, 10_000, 15.0)),
        ),
        Case::new(
            CLUSTER_GET_1000,
            get(Linearizable, total_within(1_000, 200_000, 20.0)),
        ),
        Case::new(CLUSTER_TXN_PUT, txn_put(total(1_000, 100_000), 1)),
    ]
}

/// The table of one node. Slow reads are bounded in time instead of number: a server that is a hundred
/// times faster would else be done before the CPU clock ticks.
fn single() -> Vec<Case> {
    use Consistency::{Linearizable, Serializable};
    vec![
        Case::new(IDLE, Workload::Idle(Idle { seconds: 2.0 })),
        Case::new(PUT_1, put(total_within(1, 10_000, 15.0))),
        Case::new(PUT_16, put(total_within(16, 60_000, 15.0))),
        Case::new(PUT_1000, put(total(1_000, 170_000))),
        Case::new(GET_1, get(Linearizable, total_within(1, 20_000, 15.0))),
        Case::new(
            GET_1000,
            get(Linearizable, total_within(1_000, 200_000, 20.0)),
        ),
        Case::new(
            SERIALIZABLE_1,
            get(Serializable, total_within(1, 20_000, 15.0)),
        ),
        Case::new(
            SERIALIZABLE_1000,
            get(Serializable, total_within(1_000, 200_000, 20.0)),
        ),
        Case::new(TXN_PUT, txn_put(total(1_000, 100_000), 1)),
        Case::new(
            LIMIT,
            Workload::Range(Range {
                traffic: seconds(10, 5.0),
                limit: 10,
                ..Range::default()
            }),
        ),
        Case::new(
            COUNT,
            Workload::Range(Range {
                traffic: seconds(10, 5.0),
                count_only: true,
                ..Range::default()
            }),
        ),
        Case::new(
            MIXED,
            Workload::TxnMixed(TxnMixed {
                traffic: seconds(100, 8.0),
                reads_per_put: 4,
                limit: 10,
            }),
        ),
        Case::new(
            PUT_16K,
            put(Traffic {
                value_size: 16 << 10,
                key_space_size: 10_000,
                ..total(100, 20_000)
            }),
        ),
        Case::new(
            PUT_64K,
            put(Traffic {
                value_size: 64 << 10,
                ..total(10, 5_000)
            }),
        ),
        Case::new(WATCHERS, Workload::WatchLatency(watchers(1_000, 500, 0.0))),
        Case::new(
            WATCH_LATENCY,
            Workload::WatchLatency(watchers(100, 500, 100.0)),
        ),
        Case::new(WATCH, Workload::Watch(watch(20_000))),
        Case::new(LEASE, Workload::LeaseKeepalive(leases(10_000, 200_000))),
        Case::new(MILLION, Workload::Million(million(1_000_000, 1_000))),
        Case::new(
            CROWD,
            Workload::Crowd(Crowd {
                rate: 200.0,
                ..crowd(1_000, 10.0)
            }),
        ),
        Case::new(UPKEEP, Workload::Upkeep(upkeep(1_000_000, 5.0))),
    ]
}

/// Increasing numbers of writers, from saturation to overload, with some other clients beside them.
pub(crate) fn overload() -> Vec<Case> {
    let sizes: [(usize, &[usize]); 2] = [
        (256, &[1_000, 5_000, 20_000, 100_000]),
        (256 << 10, &[100, 1_000, 3_000]),
    ];
    let mut cases = Vec::new();
    for (bytes, crowds) in sizes {
        for &writers in crowds {
            let name = format!("{writers} clients put {bytes} bytes");
            cases.push(Case::new(&name, excess(writers, bytes, 6.0)));
        }
    }
    cases
}

/// A smoke test of every workload. Its timings are meaningless.
pub(crate) fn quick() -> Vec<Case> {
    let small = |clients| Traffic {
        key_space_size: 1_000,
        ..total(clients, 2_000)
    };
    let range = |limit, count_only| {
        Workload::Range(Range {
            traffic: small(10),
            limit,
            count_only,
            ..Range::default()
        })
    };
    let in_turns = |name| Case {
        group: Some("turns"),
        ..Case::new(name, put(seconds(10, 0.3)))
    };
    vec![
        Case::new("idle", Workload::Idle(Idle { seconds: 0.2 })),
        in_turns("put in turns: one"),
        in_turns("put in turns: the other"),
        Case::new("put", put(small(100))),
        Case::new("linearizable get", range(0, false)),
        Case::new(
            "serializable get",
            get(Consistency::Serializable, small(100)),
        ),
        Case::new("range limit 10", range(10, false)),
        Case::new("count", range(0, true)),
        Case::new("txn-put", txn_put(small(10), 3)),
        Case::new(
            "txn-mixed",
            Workload::TxnMixed(TxnMixed {
                traffic: small(10),
                reads_per_put: 4,
                limit: 10,
            }),
        ),
        Case::new(
            "watch-latency",
            Workload::WatchLatency(watchers(20, 50, 0.0)),
        ),
        Case::new(
            "watch-latency at a rate",
            Workload::WatchLatency(watchers(20, 50, 100.0)),
        ),
        Case::new("watch", Workload::Watch(watch(500))),
        Case::new("watch of prefixes", Workload::Watch(prefixes(100, 500))),
        Case::new(
            "lease-keepalive",
            Workload::LeaseKeepalive(leases(200, 2_000)),
        ),
        Case::new("5,000 keys", Workload::Million(million(5_000, 50))),
        Case::new("beside 100 that put", Workload::Crowd(crowd(100, 0.3))),
        Case::new("too many that put", excess(100, 16 << 10, 0.3)),
        Case::new("10,000 revisions", Workload::Upkeep(upkeep(10_000, 0.3))),
    ]
}

fn watchers(watchers: usize, total: u64, rate: f64) -> WatchLatency {
    WatchLatency {
        watchers,
        connections: watchers.div_ceil(10),
        total,
        rate,
        value_size: 256,
    }
}

/// 1,000 watchers on 100 keys, with `total` changes.
pub(crate) fn watch(total: u64) -> Watch {
    Watch {
        watchers: 1_000,
        streams: 100,
        key_space_size: 100,
        clients: 10,
        connections: 10,
        total,
        value_size: 256,
        filled: 0,
        prefix: false,
        prev_kv: false,
    }
}

/// One watcher with `prev_kv` on each prefix, with `total` changes.
pub(crate) fn prefixes(prefixes: u64, total: u64) -> Watch {
    Watch {
        watchers: prefixes,
        streams: prefixes.min(100),
        key_space_size: prefixes,
        filled: prefixes,
        prefix: true,
        prev_kv: true,
        ..watch(total)
    }
}

fn leases(leases: u64, total: u64) -> LeaseKeepalive {
    LeaseKeepalive {
        leases,
        clients: 100,
        connections: 10,
        total,
    }
}

fn crowd(writers: usize, seconds: f64) -> Crowd {
    Crowd {
        writers,
        others: 40,
        key_space_size: 10_000,
        limit: 500,
        overload: None,
        rate: 0.0,
        seconds,
    }
}

fn excess(writers: usize, value_size: usize, seconds: f64) -> Workload {
    Workload::Crowd(Crowd {
        overload: Some(value_size),
        others: 4,
        ..crowd(writers, seconds)
    })
}

fn upkeep(revisions: u64, seconds: f64) -> Upkeep {
    Upkeep {
        revisions,
        key_space_size: revisions / 10,
        value_size: 256,
        clients: 100,
        seconds,
    }
}

fn million(keys: u64, clients: usize) -> Million {
    Million {
        keys,
        value_size: 256,
        clients,
        connections: clients.div_ceil(10),
        batch: false,
        full_ranges: 3,
    }
}

#[cfg(test)]
mod tests;
