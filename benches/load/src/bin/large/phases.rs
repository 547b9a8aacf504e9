//! One run on one server. Each phase checks its result.

use std::io::{Write as _, stderr};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use futures::{StreamExt as _, TryStreamExt as _};
use load::keys::{Keys, RANGE_END, range_start};
use load::server::usage::Usage;
use load::server::{Binary, Ports, Server};
use proto::etcdserverpb::cluster_client::ClusterClient;
use proto::etcdserverpb::kv_client::KvClient;
use proto::etcdserverpb::maintenance_client::MaintenanceClient;
use proto::etcdserverpb::{self as pb, request_op::Request};
use tokio::time::{sleep, timeout};
use tonic::transport::Channel;
use tonic::{Code, Status};

use crate::Options;

const MIB: f64 = (1 << 20) as f64;
/// The most puts and bytes in one transaction, and the transactions in flight.
const BATCH: u64 = 100;
const BATCH_BYTES: u64 = 1 << 20;
const CLIENTS: usize = 16;
const POLL_INTERVAL: Duration = Duration::from_millis(20);
const WAIT_MAX: Duration = Duration::from_secs(900);

pub(crate) struct Figure {
    pub(crate) phase: &'static str,
    pub(crate) name: &'static str,
    pub(crate) value: f64,
    pub(crate) goal: Goal,
}

#[derive(Clone, Copy)]
pub(crate) enum Goal {
    None,
    /// At most this ratio to etcd.
    Ratio(f64),
    Below(f64),
}

#[derive(Default)]
struct Figures(Vec<Figure>);

impl Figures {
    fn add(&mut self, phase: &'static str, name: &'static str, value: f64, goal: Goal) {
        // Progress is optional.
        let _ = writeln!(stderr(), "  {phase}, {name}: {value:.2}");
        self.0.push(Figure {
            phase,
            name,
            value,
            goal,
        });
    }

    fn add_phase(&mut self, phase: &'static str, start: &Start, usage: Usage) {
        self.add(
            phase,
            "seconds",
            start.time.elapsed().as_secs_f64(),
            Goal::Ratio(1.0),
        );
        self.add(
            phase,
            "peak MiB",
            usage.peak_kib as f64 / 1024.0,
            Goal::Ratio(0.5),
        );
        self.add(
            phase,
            "CPU seconds",
            usage.cpu.saturating_sub(start.cpu).as_secs_f64(),
            Goal::None,
        );
    }
}

/// The beginning of a phase.
struct Start {
    time: Instant,
    cpu: Duration,
}

impl Start {
    fn on(server: &Server) -> anyhow::Result<Self> {
        server.reset_peak()?;
        Ok(Self {
            cpu: server.usage()?.cpu,
            time: Instant::now(),
        })
    }
}

pub(crate) async fn run(binary: Binary, options: &Options) -> anyhow::Result<Vec<Figure>> {
    let directory = tempfile::tempdir_in(&binary.directory)?;
    let dir = directory.path();
    let ports = Ports::free(1)?;
    let mut figures = Figures::default();
    let mut server = Server::spawn(&binary, &ports, 0, dir)?;
    server.ready().await?;

    let keys = Keys::new(
        1,
        options.keys,
        true,
        (options.bytes / options.keys) as usize,
    )
    .with_distinct_values();
    let start = Start::on(&server)?;
    fill(&connect(&server)?, &keys).await?;
    figures.add_phase("load", &start, server.usage()?);

    server.terminate()?;
    server.await_exit().await?;
    let start = Start {
        time: Instant::now(),
        cpu: Duration::ZERO,
    };
    server = Server::spawn(&binary, &ports, 0, dir)?;
    server.ready().await?;
    figures.add_phase("restart", &start, server.usage()?);
    let channel = connect(&server)?;
    let revision = check_count(&channel, options.keys).await?;

    let start = Start::on(&server)?;
    let bytes = back_up(&channel).await?;
    figures.add_phase("backup", &start, server.usage()?);
    figures.add("backup", "file MiB", bytes as f64 / MIB, Goal::None);

    let ports = [ports, Ports::free(1)?].concat();
    let id = add_learner(&channel, ports[1]).await?;
    let joining = Binary {
        arguments: vec!["--initial-cluster-state=existing".into()],
        ..binary
    };
    let start = Start::on(&server)?;
    let mut learner = Server::spawn(&joining, &ports, 1, dir)?;
    await_revision(&mut learner, revision).await?;
    figures.add_phase(
        "new member",
        &start,
        [server.usage()?, learner.usage()?].into_iter().sum(),
    );
    check_count(&connect(&learner)?, options.keys).await?;
    drop(learner);
    ClusterClient::new(channel.clone())
        .member_remove(pb::MemberRemoveRequest { id })
        .await?;

    let start = Start::on(&server)?;
    delete_all(&mut server, revision + 1).await?;
    figures.add_phase("delete and compact", &start, server.usage()?);
    check_count(&channel, 0).await?;

    let disk = || allocated_bytes(&dir.join("member1")) as f64 / MIB;
    sleep(Duration::from_secs(options.idle_seconds)).await;
    figures.add("idle", "disk MiB", disk(), Goal::Below(256.0));
    MaintenanceClient::new(channel)
        .defragment(pb::DefragmentRequest {})
        .await?;
    figures.add("defragment", "disk MiB", disk(), Goal::Below(256.0));
    Ok(figures.0)
}

fn connect(server: &Server) -> anyhow::Result<Channel> {
    Ok(Channel::from_shared(format!("http://{}", server.address()))?.connect_lazy())
}

/// Whether the server gave up waiting for a request that may still take effect.
fn is_timeout(status: &Status) -> bool {
    status.code() == Code::DeadlineExceeded
        || ["timed out", "deadline exceeded"]
            .iter()
            .any(|text| status.message().contains(text))
}

async fn fill(channel: &Channel, keys: &Keys) -> anyhow::Result<()> {
    let batch = (BATCH_BYTES / (keys.value(0).len() as u64 + 1)).clamp(1, BATCH);
    let put = |index| pb::RequestOp {
        request: Some(Request::RequestPut(pb::PutRequest {
            key: keys.at(index),
            value: keys.value(index),
            ..Default::default()
        })),
    };
    let send = async |first: u64| loop {
        let success = (first..keys.space().min(first + batch)).map(put).collect();
        match KvClient::new(channel.clone())
            .txn(pb::TxnRequest {
                success,
                ..Default::default()
            })
            .await
        {
            Err(status)
                if is_timeout(&status) || status.message().contains("too many requests") =>
            {
                sleep(POLL_INTERVAL).await
            }
            other => return other.map(drop),
        }
    };
    let firsts = futures::stream::iter((0..keys.space()).step_by(batch as usize)).map(Ok);
    timeout(WAIT_MAX, firsts.try_for_each_concurrent(CLIENTS, &send))
        .await?
        .context("failed to load the keys")
}

/// Reads a backup without saving it, and returns its size.
async fn back_up(channel: &Channel) -> anyhow::Result<u64> {
    let mut client = MaintenanceClient::new(channel.clone());
    let mut stream = client.snapshot(pb::SnapshotRequest {}).await?.into_inner();
    let mut announced = None;
    let mut bytes = 0;
    while let Some(message) = stream.message().await? {
        bytes += message.blob.len() as u64;
        announced.get_or_insert(bytes + message.remaining_bytes);
    }
    // A SHA-256 follows the database.
    ensure!(
        announced.is_some_and(|announced| announced + 32 == bytes),
        "the backup has {bytes} bytes, not {announced:?} and a hash"
    );
    Ok(bytes)
}

async fn add_learner(channel: &Channel, ports: Ports) -> anyhow::Result<u64> {
    let request = pb::MemberAddRequest {
        peer_ur_ls: vec![ports.peer_url()],
        is_learner: true,
    };
    let added = ClusterClient::new(channel.clone())
        .member_add(request)
        .await?;
    Ok(added.into_inner().member.context("no member was added")?.id)
}

/// Deletes all keys in one request, which makes `revision`, and compacts them and their tombstones.
async fn delete_all(server: &mut Server, revision: i64) -> anyhow::Result<()> {
    let mut client = KvClient::new(connect(server)?);
    let all = pb::DeleteRangeRequest {
        key: range_start(),
        range_end: RANGE_END.into(),
        prev_kv: false,
    };
    match client.delete_range(all).await {
        Err(status) if is_timeout(&status) => await_revision(server, revision).await?,
        other => drop(other?),
    }
    // A compaction keeps the tombstones of its own revision.
    let revision = revision + 1;
    match client
        .put(pb::PutRequest {
            key: "last".into(),
            ..Default::default()
        })
        .await
    {
        Err(status) if is_timeout(&status) => await_revision(server, revision).await?,
        other => drop(other?),
    }
    client
        .compact(pb::CompactionRequest {
            revision,
            physical: true,
        })
        .await?;
    Ok(())
}

/// Counts the keys up to `range_end` with a serializable read, which a learner serves too. Also returns the revision.
async fn count(channel: &Channel, range_end: &'static [u8]) -> Result<(u64, i64), Status> {
    let request = pb::RangeRequest {
        key: range_start(),
        range_end: range_end.into(),
        count_only: true,
        serializable: true,
        ..Default::default()
    };
    let response = KvClient::new(channel.clone())
        .range(request)
        .await?
        .into_inner();
    Ok((
        response.count as u64,
        response.header.unwrap_or_default().revision,
    ))
}

/// Returns the revision.
async fn check_count(channel: &Channel, expected: u64) -> anyhow::Result<i64> {
    let (found, revision) = count(channel, RANGE_END).await?;
    ensure!(found == expected, "{found} keys instead of {expected}");
    Ok(revision)
}

async fn await_revision(server: &mut Server, revision: i64) -> anyhow::Result<()> {
    let channel = connect(server)?;
    let reached = async {
        while !count(&channel, b"")
            .await
            .is_ok_and(|(_, found)| found >= revision)
        {
            server.check()?;
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    };
    timeout(WAIT_MAX, reached)
        .await
        .with_context(|| format!("failed to reach revision {revision}"))?
}

/// Counts blocks, as `du` does. Files may vanish meanwhile.
fn allocated_bytes(path: &Path) -> u64 {
    let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
    let below: u64 = entries.map(|entry| allocated_bytes(&entry.path())).sum();
    below + path.metadata().map_or(0, |found| found.blocks() * 512)
}
