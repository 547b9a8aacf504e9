//! Load generator for etcd's gRPC API.
//!
//! For each workload it starts our server and etcd in turn, as clusters of one or more members on fresh directories,
//! applies the same load and compares latency, CPU time and bytes written per operation, and memory. Only ratios
//! within one run are meaningful, because machines differ and are noisy.
//!
//! A run: [`cli`] picks a [`plan`] or one workload; [`compare`] starts a [`cluster`] of [`server`]s for each side and
//! round; a [`workload`] prepares it, opens a [`window`] and lets [`drive`] keep its clients busy over a [`client`], in
//! [`turns`] where sizes are compared; [`report`] prints the results. [`earlier`] or [`last`] checks for regressions.

pub mod cli;
mod client;
mod cluster;
pub mod compare;
mod drive;
mod earlier;
mod growth;
pub mod keys;
mod last;
mod metric;
mod plan;
mod reply;
pub mod report;
pub mod server;
mod turns;
mod window;
mod workload;

use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::Path;

use anyhow::{Context as _, anyhow, bail};
use tokio::signal::unix::{Signal, SignalKind, signal};

use cli::{Cli, Options, What};
use compare::Case;
use plan::Goal;
use report::{Report, machine};

/// The name of our side.
pub const OURS: &str = "ours";
/// The name of the other side.
pub const THEIRS: &str = "etcd";

/// Runs the command, with results to `out` and progress to `progress`. If any response was wrong, it fails after
/// writing the report.
pub async fn run(cli: &Cli, out: &mut impl Write, progress: &mut impl Write) -> anyhow::Result<()> {
    let (cases, goals) = plan(cli)?;
    let options = &cli.options;
    let conditions = options.conditions()?;
    let beside_earlier = match &cli.what {
        What::Table {
            earlier: Some(path),
            ..
        } => Some(options.beside_earlier(path)?),
        _ => None,
    };
    std::fs::create_dir_all(&options.dir)
        .with_context(|| format!("cannot create {}", options.dir.display()))?;
    machine::check_disk(&options.dir)?;
    let mut signals = Signals::listen()?;

    let (mut about, mut rows) = (None, Vec::new());
    let measure = async {
        about = Some(machine::About::gather(&conditions).await?);
        compare::run(&cases, &conditions, &mut rows, progress).await
    };
    let ended = signals.end(measure).await;
    if let What::Growth { keys, .. } = &cli.what {
        growth::relate(&growth::sweeps(*keys), &mut rows);
    }
    // Report partial results too, since they took long to measure.
    if let Some(about) = &about {
        let report = Report {
            rows: &rows,
            goals,
            title: "Load: Pintle and etcd side by side",
            theirs: THEIRS,
            about: about.lines(),
        };
        write_report(&report, about, options, out)?;
        if let What::Growth { keys, pictures, .. } = &cli.what {
            growth::draw(&growth::sweeps(*keys), &rows, pictures)?;
        }
    }
    ended?;
    let errors = rows.iter().map(|row| row.errors.len()).sum::<usize>();
    if errors > 0 {
        bail!("{errors} runs failed");
    }
    if let Some(conditions) = &beside_earlier {
        let comparison = earlier::compare(&cases, goals, conditions, out, progress);
        signals.end(comparison).await?;
    }
    let last = options.last.as_deref();
    last.map_or(Ok(()), |last| {
        last::compare(last, options.nodes, &rows, goals)
    })
}

/// The signals that interrupt a measurement.
struct Signals {
    interrupt: Signal,
    terminate: Signal,
}

impl Signals {
    fn listen() -> std::io::Result<Self> {
        Ok(Self {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
        })
    }

    /// Drops `measure` on a signal, which kills its servers and removes their directories.
    async fn end(
        &mut self,
        measure: impl Future<Output = anyhow::Result<()>>,
    ) -> anyhow::Result<()> {
        tokio::select! {
            result = measure => result,
            _ = self.interrupt.recv() => Err(anyhow!("interrupted")),
            _ = self.terminate.recv() => Err(anyhow!("terminated")),
        }
    }
}

fn plan(cli: &Cli) -> anyhow::Result<(Vec<Case>, &'static [Goal])> {
    match &cli.what {
        What::Table { only, .. } => {
            let (cases, goals) = plan::table(cli.options.nodes);
            Ok((wanted(cases, only)?, goals))
        }
        What::Growth { only, keys, .. } => {
            let sweeps = growth::sweeps(*keys);
            let cases = sweeps.iter().flat_map(growth::Sweep::cases).collect();
            Ok((wanted(cases, only)?, growth::GOALS))
        }
        What::Overload { only } => Ok((wanted(plan::overload(), only)?, &[])),
        What::Quick => Ok((plan::quick(), &[])),
        What::One(workload) => Ok((vec![Case::new(&workload.name(), workload.clone())], &[])),
    }
}

/// The cases whose names contain one of `only`; all if it is empty.
fn wanted(mut cases: Vec<Case>, only: &[String]) -> anyhow::Result<Vec<Case>> {
    cases.retain(|case| only.is_empty() || only.iter().any(|part| case.name.contains(part)));
    if cases.is_empty() {
        bail!("no row of the table contains {}", only.join(" or "));
    }
    Ok(cases)
}

fn write_report(
    report: &Report<'_>,
    about: &machine::About,
    options: &Options,
    out: &mut impl Write,
) -> anyhow::Result<()> {
    report.plain(out)?;
    out.flush()?;
    if let Some(path) = &options.json {
        let text = serde_json::to_string_pretty(&report::json(report, about))?;
        write_file(path, |file| writeln!(file, "{text}"))?;
    }
    if let Some(path) = &options.markdown {
        write_file(path, |file| report.markdown(file))?;
    }
    Ok(())
}

/// Writes the output of `write` to a file.
pub fn write_file(
    path: &Path,
    write: impl FnOnce(&mut BufWriter<File>) -> std::io::Result<()>,
) -> anyhow::Result<()> {
    let file = File::create(path).with_context(|| format!("cannot create {}", path.display()))?;
    let mut file = BufWriter::new(file);
    write(&mut file)
        .and_then(|()| file.flush())
        .with_context(|| format!("cannot write {}", path.display()))
}
