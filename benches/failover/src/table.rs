//! The failure table: one seeded schedule of faults against three members of a server, under the load of real clients.
//!
//! ```text
//!   one row:  start clients ─▶ inject the fault ─▶ hold ─▶ repair ─▶ wait for all members ─▶ collect results
//! ```
//!
//! Rows share a cluster and its leases until one leaves it broken or needs other security settings. Both servers get
//! the same treatment: nothing here knows which one it runs.

mod access;
mod command;
mod disk;
mod etcdctl;
mod go_client;
mod inject;
mod measurements;
mod report;
mod resources;
mod row;
mod rust_client;
mod schedule;
mod testbed;
mod verdict;
mod warnings;

use std::path::PathBuf;
use std::time::{Duration, Instant};

pub use self::command::{Compare, Table};
pub use self::go_client::build_go_client;
pub use self::measurements::{AT_FAULTY, Measurement, Outcome};
pub(crate) use self::report::{Results, markdown};
pub use self::schedule::{Fault, Row, Target, schedule};
use self::testbed::Testbed;
pub(crate) use self::verdict::misses;
use crate::{Network, progress};

/// The hosts that a table's [`Network`] needs: three members, and one that fails to join.
pub const HOSTS: usize = MEMBERS + 1;

const MEMBERS: usize = 3;

/// The programs of one side.
#[derive(Debug, Clone)]
pub struct Server {
    /// The server binary.
    pub etcd: PathBuf,
    /// Its own command-line client.
    pub etcdctl: PathBuf,
}

/// The load, and how long the runner waits.
#[derive(Debug, Clone)]
pub struct Settings {
    /// The program that [`build_go_client`] built.
    pub go_client: PathBuf,
    /// The number of leases on one stream.
    pub leases: usize,
    /// The interval of each probe. All other paced loads have a multiple of it.
    pub pace: Duration,
    /// The TTL of sessions and locks, in seconds.
    pub ttl: u32,
    /// How long members may take to serve again after the repair.
    pub recovery: Duration,
    /// How long watches, locks and expiry may take to catch up after that.
    pub settle: Duration,
    /// The directory that gets each row's logs, in a subdirectory named after the row.
    pub logs: PathBuf,
}

/// Runs the rows in order. A row that cannot be completed has an error in its outcome, and the others still run.
///
/// Members and clients are killed when the calling thread ends, so the future must not be spawned as a task.
pub async fn run(
    network: &Network,
    server: &Server,
    settings: &Settings,
    rows: &[Row],
) -> Vec<Outcome> {
    let mut testbed = None;
    let mut outcomes = Vec::new();
    for row in rows {
        let start = Instant::now();
        let mut outcome = Outcome::new(row);
        let mut result = attempt(network, server, settings, row, &mut testbed, &mut outcome).await;
        if let Err(error) = &result
            && !outcome.injected
        {
            // An error before the fault is either left over from an earlier row or will recur.
            progress(format_args!("{}: starting over: {error:#}", outcome.row));
            outcome = Outcome::new(row);
            result = attempt(network, server, settings, row, &mut testbed, &mut outcome).await;
        }
        outcome.error = result.err().map(|error| format!("{error:#}"));
        let (name, error) = (&outcome.row, outcome.error.as_deref().unwrap_or("done"));
        progress(format_args!("{name}: {:.1?}: {error}", start.elapsed()));
        outcomes.push(outcome);
    }
    outcomes
}

/// Runs one row, on the previous row's cluster if it fits, and leaves the cluster in `reusable` if it is sound.
async fn attempt<'a>(
    network: &'a Network,
    server: &Server,
    settings: &Settings,
    row: &Row,
    reusable: &mut Option<Testbed<'a>>,
    outcome: &mut Outcome,
) -> anyhow::Result<()> {
    let fitting = reusable.take().filter(|old| old.is_secure() == row.secure);
    let mut testbed = match fitting {
        Some(testbed) => testbed,
        None => Testbed::start(network, server, row.secure).await?,
    };
    row::run(&mut testbed, server, settings, row, outcome).await?;
    if !row.fault.spoils_cluster() {
        *reusable = Some(testbed);
    }
    Ok(())
}
