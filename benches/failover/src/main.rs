//! Leader failover benchmark: how long writes fail after the leader is killed or paused, for Pintle and etcd in one run
//! with the same flags; see README.md.

mod outage;
mod side;
mod summary;

use std::io::{Write as _, stderr, stdout};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::Parser;

use self::side::{Fault, Side};

/// Measures how long writes fail after the loss of a leader: Pintle compared with etcd
#[derive(Debug, Parser)]
struct Options {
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
    /// Path of Pintle's etcd binary [default: the one next to this program]
    #[arg(long)]
    ours: Option<PathBuf>,
    /// Path of the reference etcd binary [default: the one that `cargo xtask peers` builds]
    #[arg(long)]
    theirs: Option<PathBuf>,
}

fn main() -> ExitCode {
    let options = Options::parse();
    match run(&options) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // Nothing is left to tell anybody when stderr is gone.
            let _ = writeln!(stderr(), "failover: {error:#}");
            ExitCode::FAILURE
        }
    }
}

#[tokio::main]
async fn run(options: &Options) -> anyhow::Result<()> {
    let (ours, theirs) = harness::sides(options.ours.as_deref(), options.theirs.as_deref())?;
    let flags = [
        format!("--heartbeat-interval={}", options.heartbeat),
        format!("--election-timeout={}", options.election),
    ];
    let patience = Duration::from_millis(options.try_ms);
    let mut sides = [
        Side::start("etcd", theirs, &flags, patience)?,
        Side::start("ours", ours, &flags, patience)?,
    ];
    writeln!(stdout(), "flags {}", flags.join(" "))?;
    let faults = [(Fault::Kill, options.kills), (Fault::Pause, options.pauses)];
    let mut rows = Vec::new();
    for (fault, times) in faults {
        let mut outages = [Vec::new(), Vec::new()];
        for round in 0..times {
            // Who goes first alternates, so that a busy moment of the machine hits both.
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
    Ok(())
}
