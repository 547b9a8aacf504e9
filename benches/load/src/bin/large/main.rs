//! `large`: the life of a large store beside etcd: load, restart, backup, a new member, and deleting everything.

mod phases;

use std::io::{Write as _, stderr, stdout};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, bail};
use clap::{Parser, value_parser};
use load::compare::Samples;
use load::report::grid::Grid;
use load::report::machine;
use load::server::Binary;
use tokio::signal::unix::{SignalKind, signal};

use self::phases::{Figure, Goal};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Compares the time and memory that Pintle and etcd need to load, restart, back up, replicate and empty a large store
#[derive(Parser)]
struct Options {
    /// Path of the Pintle server binary
    #[arg(long, default_value = "target/dist/etcd")]
    ours: PathBuf,
    /// Path of the etcd binary
    #[arg(long, default_value = "target/peers/bin/etcd")]
    theirs: PathBuf,
    /// Parent of the temporary data directories; must not be on tmpfs
    #[arg(long, default_value = "target/load")]
    dir: PathBuf,
    /// Number of keys
    #[arg(long, default_value_t = 2_000_000, value_parser = value_parser!(u64).range(1..))]
    keys: u64,
    /// Bytes of all values, which do not compress
    #[arg(long, default_value_t = 2_000_000_000)]
    bytes: u64,
    /// Number of rounds; each runs both servers once, in alternating order
    #[arg(long, default_value_t = 1, value_parser = value_parser!(u16).range(1..))]
    runs: u16,
    /// Idle seconds between the compaction and measuring the disk
    #[arg(long, default_value_t = 30)]
    idle_seconds: u64,
    /// Write the table to this file, as Markdown
    #[arg(long)]
    markdown: Option<PathBuf>,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<()> {
    let options = Options::parse();
    let mut terminate = signal(SignalKind::terminate())?;
    // Dropping the comparison kills its servers and removes their directories.
    tokio::select! {
        result = compare(&options) => result,
        _ = tokio::signal::ctrl_c() => bail!("interrupted"),
        _ = terminate.recv() => bail!("terminated"),
    }
}

async fn compare(options: &Options) -> anyhow::Result<()> {
    std::fs::create_dir_all(&options.dir)
        .with_context(|| format!("failed to create {}", options.dir.display()))?;
    machine::check_disk(&options.dir)?;
    let mut ours = Vec::new();
    let mut theirs = Vec::new();
    for round in 0..usize::from(options.runs) {
        let mut sides = [
            (load::OURS, &options.ours, &mut ours),
            (load::THEIRS, &options.theirs, &mut theirs),
        ];
        sides.rotate_left(round % 2);
        for (side, path, runs) in sides {
            writeln!(stderr(), "{side}, run {}", round + 1)?;
            let binary = Binary {
                side,
                path: path.clone(),
                arguments: Vec::new(),
                directory: options.dir.clone(),
                slower_sync: Duration::ZERO,
            };
            let figures = phases::run(binary, options).await;
            runs.push(figures.with_context(|| format!("on {}", path.display()))?);
        }
    }
    let table = table(&ours, &theirs);
    table.plain(&mut stdout())?;
    match &options.markdown {
        Some(path) => load::write_file(path, |file| table.markdown(file)),
        None => Ok(()),
    }
}

/// Every run has the same figures in the same order.
fn table(ours: &[Vec<Figure>], theirs: &[Vec<Figure>]) -> Grid {
    let head = [
        "phase",
        "figure",
        load::OURS,
        load::THEIRS,
        "ratio",
        "least-most",
        "goal",
        "verdict",
    ];
    let mut grid = Grid::new(head.map(str::to_owned).to_vec(), 2);
    for (at, figure) in ours[0].iter().enumerate() {
        let samples = |runs: &[Vec<Figure>]| {
            Samples(runs.iter().map(|run| run[at].value).enumerate().collect())
        };
        let ours = samples(ours);
        let theirs = samples(theirs);
        let mut row = vec![
            figure.phase.to_owned(),
            figure.name.to_owned(),
            format!("{:.2}", ours.median()),
            format!("{:.2}", theirs.median()),
        ];
        if let Some(ratios) = ours.by(&theirs) {
            let (least, most) = ratios.extremes();
            row.extend([
                format!("{:.2}x", ratios.median()),
                format!("{least:.2}-{most:.2}"),
            ]);
            let verdict = |is_met| if is_met { "met" } else { "missed" }.to_owned();
            match figure.goal {
                Goal::Ratio(goal) => {
                    row.extend([format!("{goal}x"), verdict(ratios.median() <= goal)])
                }
                Goal::Below(goal) => row.extend([goal.to_string(), verdict(ours.median() < goal)]),
                Goal::None => {}
            }
        }
        grid.push(row);
    }
    grid
}
