//! The `apiload` command: flags, rounds and the report of the API server benchmark.

use std::io::{Write as _, stderr, stdout};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context as _, bail};
use apiload::goals::GOALS;
use apiload::phases::{self, Amount};
use apiload::side::{Programs, Side};
use clap::Parser;
use load::compare::{Compared, add};
use load::last;
use load::report::Report;
use load::report::machine::{About, check_disk};
use load::{OURS, report, write_file};

/// The generator must be cheaper than what it measures.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The name of the other side.
const THEIRS: &str = "reference";

/// Runs the same load on Pintle's API server and on k8s.io/apiextensions-apiserver, and compares them
#[derive(Debug, Parser)]
#[command(name = "apiload", disable_version_flag = true)]
struct Cli {
    /// Path of the Pintle server binary
    #[arg(long, default_value = "target/release/pintle")]
    ours: PathBuf,
    /// Path of the apiextensions-apiserver binary
    #[arg(long, default_value = "target/peers/bin/apiextensions-apiserver")]
    theirs: PathBuf,
    /// Path of the etcd binary for the reference server
    #[arg(long, default_value = "target/peers/bin/etcd")]
    etcd: PathBuf,
    /// Measure only Pintle, without the reference server
    #[arg(long)]
    alone: bool,
    /// Number of custom resources
    #[arg(long, default_value_t = 10_000)]
    objects: u64,
    /// Number of watchers
    #[arg(long, default_value_t = 100)]
    watchers: usize,
    /// Number of events that each watcher receives
    #[arg(long, default_value_t = 1_000)]
    events: u64,
    /// Maximum duration of each read phase, in seconds
    #[arg(long, default_value_t = 5.0)]
    seconds: f64,
    /// Idle time before and after each measurement, in milliseconds
    #[arg(long, default_value_t = 1_000)]
    settle_ms: u64,
    /// Number of rounds; each runs both servers once, in alternating order
    #[arg(long, default_value_t = 1)]
    repeat: usize,
    /// Parent of the temporary data directories; must not be on tmpfs
    #[arg(long, default_value = "target/load")]
    dir: PathBuf,
    /// Fail on a regression against the newest JSON results in this file or directory
    #[arg(long)]
    last: Option<PathBuf>,
    /// Write all metrics of all rounds to this file, as JSON
    #[arg(long)]
    json: Option<PathBuf>,
    /// Write the tables to this file, as Markdown
    #[arg(long)]
    markdown: Option<PathBuf>,
}

fn main() -> ExitCode {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    let ended = match runtime {
        Ok(runtime) => runtime.block_on(run(&Cli::parse())),
        Err(error) => Err(error.into()),
    };
    match ended {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // A failure to write to stderr cannot be reported.
            let _ = writeln!(stderr(), "apiload: {error:#}");
            ExitCode::FAILURE
        }
    }
}

async fn run(cli: &Cli) -> anyhow::Result<()> {
    std::fs::create_dir_all(&cli.dir)
        .with_context(|| format!("cannot create {}", cli.dir.display()))?;
    check_disk(&cli.dir)?;
    let amount = Amount {
        objects: cli.objects,
        reads: Duration::from_secs_f64(cli.seconds.max(0.0)),
        watchers: cli.watchers,
        events: cli.events,
        settle: Duration::from_millis(cli.settle_ms),
    };
    let mut sides = vec![(OURS, Programs::Ours(cli.ours.clone()))];
    if !cli.alone {
        let (api, etcd) = (cli.theirs.clone(), cli.etcd.clone());
        sides.push((THEIRS, Programs::Reference { api, etcd }));
    }
    let about = About::here(
        1,
        cli.repeat,
        "pintle up --no-node: store and API server in one process, client certificates and RBAC, TLS".into(),
        "k8s.io/apiextensions-apiserver 0.37.2 on etcd 3.7.1, the sum of both processes; no authentication, no \
         authorization, TLS to clients"
            .into(),
    )?;
    let mut rows: Vec<Compared> = Vec::new();
    let mut failed = 0;
    for round in 0..cli.repeat.max(1) {
        for (side, programs) in &sides {
            writeln!(stderr(), "{side}, run {}", round + 1)?;
            let mut found = Vec::new();
            let ended = once(programs, cli, amount, &mut found).await;
            for row in found {
                add(&mut rows, side, round, row);
            }
            if let Err(error) = ended {
                failed += 1;
                writeln!(stderr(), "{side}: FAILED: {error:#}")?;
            }
        }
        // Who goes first alternates, so that a machine that tires or warms up is fair.
        sides.reverse();
    }
    write_report(cli, &rows, &about)?;
    if failed > 0 {
        bail!("{failed} runs failed");
    }
    let last = cli.last.as_deref();
    last.map_or(Ok(()), |last| last::compare(last, 1, &rows, GOALS))
}

async fn once(
    programs: &Programs,
    cli: &Cli,
    amount: Amount,
    rows: &mut Vec<load::metric::Row>,
) -> anyhow::Result<()> {
    let mut side = Side::start(programs, &cli.dir).await?;
    let ended = phases::run(&side, amount, rows).await;
    // A server that died explains every error better than the error itself.
    side.check().and(ended)
}

fn write_report(cli: &Cli, rows: &[Compared], about: &About) -> anyhow::Result<()> {
    let mut lines = about.lines();
    for line in &mut lines {
        match line.0 {
            "etcd" => line.0 = THEIRS,
            "members" => {
                *line = (
                    "load",
                    format!(
                        "{} custom objects of 0.9 kB; 50 clients on 5 connections write and read single ones, 1 lists \
                         all, 4 list parts; {} watchers, {} changes by 10 clients; servers live through all phases",
                        cli.objects, cli.watchers, cli.events
                    ),
                );
            }
            _ => {}
        }
    }
    let report = Report {
        rows,
        goals: GOALS,
        title: "API server: Pintle and the official library side by side",
        theirs: THEIRS,
        about: lines,
    };
    report.plain(&mut stdout())?;
    if let Some(path) = &cli.json {
        let text = serde_json::to_string_pretty(&report::json(&report, about))?;
        write_file(path, |file| writeln!(file, "{text}"))?;
    }
    if let Some(path) = &cli.markdown {
        write_file(path, |file| report.markdown(file))?;
    }
    Ok(())
}
