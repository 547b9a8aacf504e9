//! Command-line flags and subcommands of the `load` benchmark.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, bail};
use clap::builder::RangedU64ValueParser;
use clap::{Args, Parser, Subcommand};

use crate::compare::Conditions;
use crate::earlier::EARLIER;
use crate::server::Binary;
use crate::workload::Workload;

/// The default directory of etcd's binaries.
const PEERS_DIRECTORY: &str = "target/peers";

/// Runs the same load on Pintle's store and on etcd, and compares them
#[derive(Debug, Parser)]
#[command(name = "load", disable_version_flag = true)]
pub struct Cli {
    /// What to measure.
    #[command(subcommand)]
    pub what: What,
    /// How, and where the results go.
    #[command(flatten)]
    pub options: Options,
}

/// A plan or one workload.
#[derive(Debug, Subcommand)]
pub enum What {
    /// Run the standard workloads on clusters of --nodes members; one and three members have goals
    Table {
        /// Run only rows whose name contains this text; repeatable
        #[arg(long)]
        only: Vec<String>,
        /// Path of a baseline build: compare with it afterwards, and fail on a regression
        #[arg(long)]
        earlier: Option<PathBuf>,
    },
    /// Measure how cost scales with keys, clients, value size, watchers, leases and members
    Growth {
        /// Largest number of keys; prefilling ten million takes minutes per workload and server
        #[arg(long, default_value_t = 1_000_000)]
        keys: u32,
        /// Run only rows whose name contains this text; repeatable
        #[arg(long)]
        only: Vec<String>,
        /// Directory for the SVG charts
        #[arg(long, default_value = "target/growth")]
        pictures: PathBuf,
    },
    /// Overload the store with writers, and measure throughput, rejections, read latency and memory
    Overload {
        /// Run only rows whose name contains this text; repeatable
        #[arg(long)]
        only: Vec<String>,
    },
    /// Run every workload briefly, as a smoke test
    Quick,
    /// One workload.
    #[command(flatten)]
    One(Workload),
}

/// What all commands share.
#[derive(Debug, Clone, Args)]
pub struct Options {
    /// Path of the Pintle server binary
    #[arg(long, global = true, default_value = "target/dist/etcd")]
    pub(crate) ours: PathBuf,
    /// Path of the etcd binary [default: etcd or bin/etcd below $PINTLE_PEERS_DIR or target/peers]
    #[arg(long, global = true)]
    pub(crate) theirs: Option<PathBuf>,
    /// Extra argument for the Pintle server; repeatable
    #[arg(long, global = true, allow_hyphen_values = true)]
    pub(crate) ours_arg: Vec<String>,
    /// Extra argument for etcd; repeatable
    #[arg(long, global = true, allow_hyphen_values = true)]
    pub(crate) theirs_arg: Vec<String>,
    /// Parent of the temporary data directories; must not be on tmpfs
    #[arg(long, global = true, default_value = "target/load")]
    pub(crate) dir: PathBuf,
    /// Delay each fsync by this many milliseconds (needs strace)
    #[arg(long, global = true, default_value_t = 0)]
    pub(crate) slower_sync_ms: u64,
    /// Number of members per cluster; CPU time, bytes written and memory are summed over them
    #[arg(long, global = true, default_value_t = 1, value_parser = RangedU64ValueParser::<usize>::new().range(1..=7))]
    pub(crate) nodes: usize,
    /// Number of rounds per workload; each runs both servers once, in alternating order
    #[arg(long, visible_alias = "runs", global = true, default_value_t = 1)]
    pub(crate) repeat: usize,
    /// Idle time between a measurement and reading memory and bytes written, in milliseconds
    #[arg(long, global = true, default_value_t = 1_000)]
    pub(crate) settle_ms: u64,
    /// Number of load generator threads
    #[arg(long, global = true, default_value_t = 1)]
    pub threads: usize,
    /// Fail on a regression against the newest JSON results in this file or directory
    #[arg(long, global = true)]
    pub(crate) last: Option<PathBuf>,
    /// Write all metrics of all rounds to this file, as JSON
    #[arg(long, global = true)]
    pub(crate) json: Option<PathBuf>,
    /// Write the tables to this file, as Markdown
    #[arg(long, global = true)]
    pub(crate) markdown: Option<PathBuf>,
}

impl Options {
    /// Finds both servers.
    pub(crate) fn conditions(&self) -> anyhow::Result<Conditions> {
        let theirs = match &self.theirs {
            Some(path) => path.clone(),
            None => find_etcd()?,
        };
        Ok(Conditions {
            ours: self
                .binary(crate::OURS, self.ours.clone(), &self.ours_arg)
                .context("build it first, or name another with --ours")?,
            theirs: self.binary(crate::THEIRS, theirs, &self.theirs_arg)?,
            nodes: self.nodes,
            repeat: self.repeat.max(1),
            settle: Duration::from_millis(self.settle_ms),
        })
    }

    /// The conditions with an earlier build of our server instead of etcd.
    pub(crate) fn beside_earlier(&self, path: &Path) -> anyhow::Result<Conditions> {
        Ok(Conditions {
            theirs: self.binary(EARLIER, path.to_owned(), &self.ours_arg)?,
            ..self.conditions()?
        })
    }

    fn binary(
        &self,
        side: &'static str,
        path: PathBuf,
        arguments: &[String],
    ) -> anyhow::Result<Binary> {
        if !path.is_file() {
            bail!("no server at {}", path.display());
        }
        Ok(Binary {
            side,
            path,
            arguments: arguments.to_vec(),
            directory: self.dir.clone(),
            slower_sync: Duration::from_millis(self.slower_sync_ms),
        })
    }
}

fn find_etcd() -> anyhow::Result<PathBuf> {
    let peers = std::env::var_os("PINTLE_PEERS_DIR").map_or(PEERS_DIRECTORY.into(), PathBuf::from);
    let paths = [peers.join("etcd"), peers.join("bin/etcd")];
    paths
        .into_iter()
        .find(|path| path.is_file())
        .with_context(|| format!("no etcd in {}, name one with --theirs", peers.display()))
}
