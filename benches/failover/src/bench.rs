//! Leader failover benchmark: how long writes fail after the leader is killed or paused, for Pintle and etcd in one run
//! with the same flags. With a distance between the members, it also measures their throughput.

mod outage;
pub mod oversized;
mod side;
mod summary;
mod throughput;

use std::io::{Write as _, stderr, stdout};
use std::path::PathBuf;
use std::time::Duration;

use tokio::time::timeout;

use self::side::{Fault, SIZE, Side};
use self::summary::Rates;
use self::throughput::Load;
use crate::{Network, progress};

/// A throughput is the median of this many measurements.
const ROUNDS: usize = 3;
/// A measurement that takes longer has failed, and counts as 0.
const MEASUREMENT_LIMIT: Duration = Duration::from_secs(15);

/// The benchmark's flags.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// Number of times each side's leader is killed (SIGKILL)
    #[arg(long, default_value_t = 10)]
    kills: usize,
    /// Number of times each side's leader is paused (SIGSTOP)
    #[arg(long, default_value_t = 10)]
    pauses: usize,
    /// `--heartbeat-interval` of all members, in milliseconds
    #[arg(long, default_value_t = 100)]
    heartbeat: u32,
    /// `--election-timeout` of all members, in milliseconds
    #[arg(long, default_value_t = 1000)]
    election: u32,
    /// Milliseconds without a response after which another put is sent, while earlier ones stay in flight
    #[arg(long, default_value_t = 100)]
    try_ms: u64,
    /// Round-trip time between members, in milliseconds; also measures throughput, and needs root
    #[arg(long)]
    pub distance_ms: Option<u64>,
    /// Path of Pintle's etcd binary [default: the one next to this program]
    #[arg(long)]
    ours: Option<PathBuf>,
    /// Path of the reference etcd binary [default: the one that `cargo xtask peers` builds]
    #[arg(long)]
    theirs: Option<PathBuf>,
}

/// Runs the benchmark and prints its tables. With a distance, the process must have private namespaces.
///
/// # Errors
/// If a server is missing, does not start, or does not recover.
pub async fn run(options: &Options) -> anyhow::Result<()> {
    let (ours, theirs) = harness::sides(options.ours.as_deref(), options.theirs.as_deref())?;
    let flags = [
        format!("--heartbeat-interval={}", options.heartbeat),
        format!("--election-timeout={}", options.election),
    ];
    let retry_after = Duration::from_millis(options.try_ms);
    let hosts = |first: usize| {
        let hosts = (first..first + SIZE).map(Network::host);
        options.distance_ms.map(|_| hosts.collect())
    };
    if let Some(millis) = options.distance_ms {
        Network::new(2 * SIZE)?.set_distance(Duration::from_millis(millis))?;
    }
    let mut sides = [
        Side::start("etcd", theirs, &flags, retry_after, hosts(0))?,
        Side::start("ours", ours, &flags, retry_after, hosts(SIZE))?,
    ];
    writeln!(stdout(), "flags {}", flags.join(" "))?;
    if options.distance_ms.is_some() {
        let round_trip = Network::round_trip(0, 1)?;
        writeln!(stdout(), "measured round trip {round_trip:.2?}")?;
    }
    let faults = [(Fault::Kill, options.kills), (Fault::Pause, options.pauses)];
    let mut rows = Vec::new();
    for (fault, times) in faults {
        let mut outages = [Vec::new(), Vec::new()];
        for round in 0..times {
            // Alternate the order, so that background load affects both sides.
            for side in [round % 2, 1 - round % 2] {
                let outage = sides[side].lose_leader(fault).await?;
                outages[side].push(outage);
            }
            let [theirs, ours] = outages.each_ref().map(|all| all[round].as_millis());
            writeln!(
                stderr(),
                "{fault} {}: etcd {theirs} ms, ours {ours} ms",
                round + 1
            )?;
        }
        rows.push((fault.to_string(), outages));
    }
    write!(stdout(), "{}", summary::table(&rows))?;
    if options.distance_ms.is_some() {
        let rates = measure_throughput(&sides).await?;
        write!(stdout(), "\n{}", summary::throughput(&rates))?;
    }
    Ok(())
}

/// Measures each load at the leader and at a follower of both sides.
async fn measure_throughput(sides: &[Side; 2]) -> anyhow::Result<Vec<Rates>> {
    for side in sides {
        throughput::grant_leases(&side.member(0).await?).await?;
    }
    let mut all = Vec::new();
    for load in Load::ALL {
        for (target, after_leader) in [("the leader", 0), ("a follower", 1)] {
            let mut rates = [Vec::new(), Vec::new()];
            for round in 0..ROUNDS {
                for side in [round % 2, 1 - round % 2] {
                    let member = sides[side].member(after_leader).await?;
                    let rate = timeout(MEASUREMENT_LIMIT, load.rate(&member)).await;
                    rates[side].push(rate.map_err(anyhow::Error::from).flatten().unwrap_or_else(
                        |error| {
                            let name = sides[side].name;
                            progress(format_args!(
                                "{name}: {load:?} at {target} failed: {error:#}"
                            ));
                            0.0
                        },
                    ));
                }
            }
            let [theirs, ours] = rates.map(|mut rates| {
                rates.sort_by(f64::total_cmp);
                rates[ROUNDS / 2]
            });
            all.push(Rates {
                load,
                target,
                theirs,
                ours,
            });
        }
    }
    Ok(all)
}
