//! `cargo xtask qualify`: runs every suite in shards, and records whether these sources can be released.
//!
//! ```text
//! suites.yaml ─▶ shards without a current pass ─▶ set-ups ─▶ supervisor ─▶ command ─▶ log
//!                    ▲                                                                 │
//!                record.yaml, docs/reference/qualification.md ◀── verdict ◀── expected.yaml ◀────┘
//! ```
//!
//! The record is replaced atomically after each shard, so a run can be killed at any time.

mod execution;
mod keys;
mod page;
mod record;
mod runner;
mod status;
mod supervisor;
mod table;

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::ensure;

use keys::Keys;
use record::Record;
use runner::Runner;
use status::Summary;
use table::Table;

/// The options of `cargo xtask qualify`.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// Start no shard that would end after this time, such as 90m
    #[arg(long = "for", value_name = "DURATION", value_parser = gocompat::duration::parse_non_negative)]
    budget: Option<Duration>,
    /// Only this suite, or this SUITE/SHARD; can be repeated
    #[arg(long, value_name = "NAME")]
    only: Vec<String>,
    /// Also run the shards that have passed on these sources
    #[arg(long)]
    again: bool,
    /// Run nothing: list the suites, and fail unless all have passed on these sources
    #[arg(long, conflicts_with_all = ["budget", "again"])]
    status: bool,
    /// Run nothing: keep the passes from before the committed fixes, except those of these suites or shards
    #[arg(long, value_name = "NAME", num_args = 1.., conflicts_with_all = ["budget", "again", "only", "status"])]
    fix_touches: Vec<String>,
    /// Qualify this checkout instead
    #[arg(long, hide = true)]
    workspace: Option<PathBuf>,
    /// Be the supervisor of this shell command
    #[arg(long, hide = true, exclusive = true)]
    supervise: Option<String>,
}

/// Runs the shards that are due, and prints the status. Fails unless all selected shards have passed.
pub(crate) fn run(workspace: &Path, options: &Options) -> anyhow::Result<()> {
    if let Some(script) = &options.supervise {
        return supervisor::run(script);
    }
    let workspace = &std::path::absolute(options.workspace.as_deref().unwrap_or(workspace))?;
    let table = Table::read(workspace)?;
    let jobs = table.select(&options.only)?;
    let keys = Keys::compute(workspace, &table)?;
    for (id, entry) in Record::read(workspace)?.0 {
        ensure!(
            entry.open.is_empty() || table.jobs().any(|job| job.id() == id),
            "{id} has an open failure, and is no shard any more: name its cause, or move it to its successor in {}",
            record::FILE
        );
    }
    let mut blocked = 0;
    if !options.fix_touches.is_empty() {
        let touched = table.select(&options.fix_touches)?;
        return Runner::open(workspace, &table, &keys)?.keep_passes(&touched);
    }
    if !options.status {
        let mut runner = Runner::open(workspace, &table, &keys)?;
        runner.run(&jobs, options.budget, options.again)?;
        blocked = runner.blocked;
    }
    let summaries = Summary::of_suites(&jobs, &keys, &Record::read(workspace)?);
    write!(std::io::stdout(), "{}", status::text(&summaries))?;
    let red = summaries.iter().filter(|it| !it.is_green()).count();
    ensure!(
        red == 0,
        "{red} of {} suites have not passed",
        summaries.len()
    );
    ensure!(blocked == 0, "{blocked} shards could not run again");
    Ok(())
}
