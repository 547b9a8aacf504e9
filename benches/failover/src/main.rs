//! The command line of the failover benchmark and the failure table; see README.md.

use std::io::{Write as _, stderr};
use std::os::unix::process::CommandExt as _;
use std::process::ExitCode;

use anyhow::{Context as _, bail, ensure};
use clap::{Parser, Subcommand};
use failover::{bench, migration, table};
use harness::netns;
use tokio::signal::unix::{SignalKind, signal};

/// Measures how long writes fail after the loss of a leader: Pintle compared with etcd
#[derive(Debug, Parser)]
#[command(args_conflicts_with_subcommands = true)]
struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    bench: bench::Options,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run the failure table: what real clients see of each server during each fault; needs root
    Table(table::Table),
    /// Print the failure table and its verdict from saved runs
    Compare(table::Compare),
    /// Measure how long oversized requests delay a put, and whether they cause an election
    Oversized(bench::oversized::Options),
    /// Move a busy etcd to a distant Pintle that starts late; needs root
    Migration(migration::Options),
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    match isolate(&arguments).and_then(|()| run(&arguments)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // A failure to write to stderr cannot be reported.
            let _ = writeln!(stderr(), "failover: {error:#}");
            ExitCode::FAILURE
        }
    }
}

/// Restarts this program in private network and mount namespaces, if the command needs them.
fn isolate(arguments: &Arguments) -> anyhow::Result<()> {
    let is_table = matches!(arguments.command, Some(Command::Table(_)));
    let is_migration = matches!(arguments.command, Some(Command::Migration(_)));
    if netns::is_isolated() || !(is_table || is_migration || arguments.bench.distance_ms.is_some())
    {
        return Ok(());
    }
    ensure!(
        rustix::process::geteuid().is_root(),
        "network namespaces need root"
    );
    if is_table {
        table::build_go_client()?;
    }
    let error = netns::reexec_with_host_pids()?
        .args(std::env::args_os().skip(1))
        .exec();
    Err(error).context("failed to start unshare")
}

#[tokio::main]
async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let command = async {
        match &arguments.command {
            None => bench::run(&arguments.bench).await,
            Some(Command::Table(table)) => table.run().await,
            Some(Command::Compare(compare)) => compare.run(),
            Some(Command::Oversized(options)) => options.run().await,
            Some(Command::Migration(options)) => options.run().await,
        }
    };
    // Dropping the command stops its servers and removes their files.
    tokio::select! {
        result = command => result,
        _ = interrupt.recv() => bail!("interrupted"),
        _ = terminate.recv() => bail!("terminated"),
    }
}
