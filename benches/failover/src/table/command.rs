//! The subcommands `table` and `compare`.

use std::fs;
use std::io::{Write as _, stdout};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};

use super::schedule::TTL;
use super::{HOSTS, Results, Row, Server, Settings, build_go_client, markdown, schedule};
use crate::{Network, progress};

const RECOVERY: Duration = Duration::from_secs(60);
const SETTLE: Duration = Duration::from_secs(4);

/// The flags of `failover table`.
#[derive(Debug, clap::Args)]
pub struct Table {
    /// Path of Pintle's etcd binary [default: the one next to this program]
    #[arg(long)]
    ours: Option<PathBuf>,
    /// Path of Pintle's etcdctl [default: the one next to its etcd]
    #[arg(long)]
    ours_etcdctl: Option<PathBuf>,
    /// Path of the reference etcd binary [default: the one that `cargo xtask peers` builds]
    #[arg(long)]
    theirs: Option<PathBuf>,
    /// Path of the reference etcdctl [default: the one next to its etcd]
    #[arg(long)]
    theirs_etcdctl: Option<PathBuf>,
    /// Run only these rows, such as `killed-leader,distance-10ms`
    #[arg(long, value_delimiter = ',')]
    only: Vec<String>,
    /// Run only one server
    #[arg(long)]
    side: Option<Side>,
    /// Decides the order of the rows, and which have authentication and TLS
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Number of leases on one stream
    #[arg(long, default_value_t = 20_000)]
    leases: usize,
    /// Milliseconds between the requests of each probe; a greater value slows all paced loads, for a small machine
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u64).range(1..))]
    pace_ms: u64,
    /// Save all figures to this file, for `failover compare`
    #[arg(long)]
    json: Option<PathBuf>,
    /// Directory for the logs of members and clients [default: target/failure-table]
    #[arg(long)]
    logs: Option<PathBuf>,
}

/// The flags of `failover compare`.
#[derive(Debug, clap::Args)]
pub struct Compare {
    /// Files that `table --json` saved; a later file's rows replace an earlier one's
    #[arg(required = true)]
    files: Vec<PathBuf>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Side {
    Ours,
    Theirs,
}

impl Table {
    /// Runs the table and prints it. The process must have private namespaces.
    ///
    /// # Errors
    /// If a program is missing or a file cannot be written. A miss is a result, not an error.
    pub async fn run(&self) -> anyhow::Result<()> {
        let rows = self.rows()?;
        let logs = match &self.logs {
            Some(logs) => std::path::absolute(logs)?,
            None => harness::target_dir()?.join("failure-table"),
        };
        let sides = [Side::Theirs, Side::Ours].into_iter();
        let sides = sides.filter(|side| self.side.is_none_or(|only| only == *side));
        let servers = sides.map(|side| Ok((side, self.server(side)?)));
        let servers = servers.collect::<anyhow::Result<Vec<_>>>()?;
        let network = Network::new(HOSTS)?;
        let mut results = Results {
            seed: self.seed,
            leases: self.leases,
            pace_ms: self.pace_ms,
            ..Results::default()
        };
        for (side, server) in servers {
            let (name, outcomes) = match side {
                Side::Ours => ("ours", &mut results.ours),
                Side::Theirs => ("theirs", &mut results.theirs),
            };
            let settings = Settings {
                go_client: build_go_client()?,
                leases: self.leases,
                pace: Duration::from_millis(self.pace_ms),
                ttl: TTL,
                recovery: RECOVERY,
                settle: SETTLE,
                logs: logs.join(name),
            };
            let start = Instant::now();
            *outcomes = super::run(&network, &server, &settings, &rows).await;
            let (time, logs) = (start.elapsed(), settings.logs.display());
            progress(format_args!("{name}: {time:.0?}; logs are in {logs}"));
            if let Some(path) = &self.json {
                let written = fs::write(path, serde_json::to_vec_pretty(&results)?);
                written.with_context(|| format!("failed to write {}", path.display()))?;
            }
        }
        for (row, _) in results
            .verdicts()
            .iter()
            .filter(|(_, misses)| misses.is_empty())
        {
            for side in ["ours", "theirs"] {
                fs::remove_dir_all(logs.join(side).join(row))?;
            }
        }
        Ok(write!(stdout(), "{}", markdown(&results))?)
    }

    fn rows(&self) -> anyhow::Result<Vec<Row>> {
        let mut rows = schedule(self.seed);
        let mut names: Vec<String> = rows.iter().map(Row::name).collect();
        names.sort();
        for name in &self.only {
            ensure!(
                names.contains(name),
                "no row {name:?}; there are {}",
                names.join(", ")
            );
        }
        rows.retain(|row| self.only.is_empty() || self.only.contains(&row.name()));
        Ok(rows)
    }

    fn server(&self, side: Side) -> anyhow::Result<Server> {
        let (etcd, etcdctl) = match side {
            Side::Ours => (
                self.ours
                    .clone()
                    .map_or_else(|| harness::binary("etcd"), Ok)?,
                &self.ours_etcdctl,
            ),
            Side::Theirs => (
                self.theirs.clone().map_or_else(harness::peers::etcd, Ok)?,
                &self.theirs_etcdctl,
            ),
        };
        let etcdctl = etcdctl
            .clone()
            .unwrap_or_else(|| etcd.with_file_name("etcdctl"));
        for program in [&etcd, &etcdctl] {
            ensure!(program.is_file(), "no program at {}", program.display());
        }
        Ok(Server { etcd, etcdctl })
    }
}

impl Compare {
    /// Prints the table of the saved runs.
    ///
    /// # Errors
    /// If a file cannot be read, or the runs are not comparable.
    pub fn run(&self) -> anyhow::Result<()> {
        let (first, rest) = self.files.split_first().context("no files")?;
        let mut results = read(first)?;
        for path in rest {
            results.merge(read(path)?)?;
        }
        Ok(write!(stdout(), "{}", markdown(&results))?)
    }
}

fn read(path: &Path) -> anyhow::Result<Results> {
    let parse = || anyhow::Ok(serde_json::from_slice(&fs::read(path)?)?);
    parse().with_context(|| format!("failed to read {}", path.display()))
}
