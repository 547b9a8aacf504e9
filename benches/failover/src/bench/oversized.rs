//! How long an oversized request at the leader of three members delays another client's puts, and whether it causes an
//! election.

mod request;

use std::cell::Cell;
use std::io::{Write as _, stdout};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use clap::ValueEnum as _;
use proto::etcdserverpb as pb;
use proto::etcdserverpb::kv_client::KvClient;
use tonic::transport::Channel;

use self::request::{Data, Kind};
use super::side::Side;
use crate::progress;

/// The pause between two puts.
const PUT_INTERVAL: Duration = Duration::from_millis(5);
/// A put that fails for this long ends the benchmark.
const PUT_TIMEOUT: Duration = Duration::from_secs(300);
/// How many times as long as on etcd a put may take.
const RATIO_MAX: f64 = 2.0;

/// The flags of `failover oversized`.
#[derive(Debug, clap::Args)]
#[group(id = "oversized")]
pub struct Options {
    #[command(flatten)]
    data: Data,
    /// Times that each request is sent; the median counts
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..))]
    rounds: u8,
    /// Send only these requests
    #[arg(long, value_delimiter = ',')]
    only: Vec<Kind>,
    /// Path of Pintle's etcd binary [default: the one next to this program]
    #[arg(long)]
    ours: Option<PathBuf>,
    /// Path of the reference etcd binary [default: the one that `cargo xtask peers` builds]
    #[arg(long)]
    theirs: Option<PathBuf>,
}

/// What one kind of request did to one side.
#[derive(Debug)]
struct Impact {
    took: Duration,
    longest_put: Duration,
    elections: u64,
    failures: u64,
}

impl Options {
    /// Runs the benchmark and prints its table.
    ///
    /// # Errors
    /// A server fails, or Pintle misses the goal for a request.
    pub async fn run(&self) -> anyhow::Result<()> {
        let (ours, theirs) = harness::sides(self.ours.as_deref(), self.theirs.as_deref())?;
        let mut kinds = Kind::value_variants().to_vec();
        kinds.retain(|kind| self.only.is_empty() || self.only.contains(kind));
        let theirs = self.measure_side("etcd", &theirs, &kinds).await?;
        let ours = self.measure_side("ours", &ours, &kinds).await?;
        writeln!(
            stdout(),
            "Pintle / etcd\n\n| request | took, ms | longest put, ms | ratio | elections | failures |\n|---|--:|--:|--:|--:|--:|"
        )?;
        let mut missed = Vec::new();
        for ((kind, ours), theirs) in kinds.iter().zip(ours).zip(theirs) {
            let ratio = ours.longest_put.div_duration_f64(theirs.longest_put);
            let both = |of: fn(&Impact) -> u128| format!("{} / {}", of(&ours), of(&theirs));
            writeln!(
                stdout(),
                "| {kind:?} | {} | {} | {ratio:.2} | {} | {} |",
                both(|side| side.took.as_millis()),
                both(|side| side.longest_put.as_millis()),
                both(|side| side.elections.into()),
                both(|side| side.failures.into()),
            )?;
            if ratio > RATIO_MAX || ours.elections > 0 || ours.failures > theirs.failures {
                missed.push(kind);
            }
        }
        ensure!(missed.is_empty(), "the goal is missed for {missed:?}");
        Ok(())
    }

    /// Measures one side, while the other does not run.
    async fn measure_side(
        &self,
        name: &'static str,
        binary: &Path,
        kinds: &[Kind],
    ) -> anyhow::Result<Vec<Impact>> {
        let flags = [format!("--quota-backend-bytes={}", 64_u64 << 30)];
        let side = Side::start(name, binary.to_owned(), &flags, PUT_INTERVAL, None)?;
        let mut impacts = Vec::new();
        for &kind in kinds {
            let mut rounds = Vec::new();
            for _ in 0..self.rounds {
                let impact = self.measure(&side, kind).await;
                let impact =
                    impact.with_context(|| format!("{name}: failed to measure {kind:?}"))?;
                progress(format_args!("{name}: {kind:?}: {impact:?}"));
                rounds.push(impact);
            }
            rounds.sort_by_key(|round| round.longest_put);
            impacts.push(Impact {
                elections: rounds.iter().map(|round| round.elections).sum(),
                failures: rounds.iter().map(|round| round.failures).sum(),
                ..rounds[rounds.len() / 2]
            });
        }
        Ok(impacts)
    }

    async fn measure(&self, side: &Side, kind: Kind) -> anyhow::Result<Impact> {
        self.data.fill(&side.member(0).await?).await?;
        let sender = side.member(0).await?;
        let writer = side.member(0).await?;
        let before = put(&writer).await?;
        let is_done = Cell::new(false);
        let request = async {
            let began = Instant::now();
            // Decoding the response must not hold up the puts.
            let outcome = tokio::spawn(kind.send(sender, self.data, before.revision)).await;
            is_done.set(true);
            anyhow::Ok((outcome?, began.elapsed()))
        };
        let puts = async {
            let mut longest = Duration::ZERO;
            while !is_done.get() {
                tokio::time::sleep(PUT_INTERVAL).await;
                let began = Instant::now();
                put(&writer).await?;
                longest = longest.max(began.elapsed());
            }
            Ok(longest)
        };
        let ((outcome, took), longest_put) = tokio::try_join!(request, puts)?;
        if let Err(error) = &outcome {
            progress(format_args!("{}: {kind:?} failed: {error:#}", side.name));
        }
        let after = put(&side.member(0).await?).await?;
        Ok(Impact {
            took,
            longest_put,
            elections: after.raft_term - before.raft_term,
            failures: outcome.is_err().into(),
        })
    }
}

/// Puts a key, until that succeeds.
async fn put(member: &Channel) -> anyhow::Result<pb::ResponseHeader> {
    let began = Instant::now();
    loop {
        let request = pb::PutRequest {
            key: "probe".into(),
            ..Default::default()
        };
        match KvClient::new(member.clone()).put(request).await {
            Ok(response) => return response.into_inner().header.context("no header"),
            Err(error) if began.elapsed() > PUT_TIMEOUT => return Err(error.into()),
            Err(_) => tokio::time::sleep(PUT_INTERVAL).await,
        }
    }
}
