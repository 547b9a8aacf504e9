//! One side of the failover benchmark: a three-member cluster, and fault injection on its leader.

use std::fmt;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use harness::{Cluster, ClusterOptions, Host};
use proto::etcdserverpb::kv_client::KvClient;
use proto::etcdserverpb::maintenance_client::MaintenanceClient;
use proto::etcdserverpb::{RangeRequest, StatusRequest};
use rand::Rng as _;
use tonic::transport::{Channel, Endpoint};

use super::outage::first_write;

/// How many members each side has.
pub(super) const SIZE: usize = 3;
/// The timeout for anything that must happen eventually.
const TIMEOUT: Duration = Duration::from_secs(120);
/// Timeout of a request to one member.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);
/// The longest delay before a fault, in milliseconds: several heartbeats.
const MAX_FAULT_DELAY_MS: u64 = 1_000;

/// How a leader is lost.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Fault {
    /// SIGKILL.
    Kill,
    /// SIGSTOP.
    Pause,
}

impl fmt::Display for Fault {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Fault::Kill => "kill",
            Fault::Pause => "pause",
        })
    }
}

/// A three-member cluster of one server.
#[derive(Debug)]
pub(crate) struct Side {
    pub(super) name: &'static str,
    cluster: Cluster,
    /// One reconnecting connection per member.
    members: Vec<Channel>,
    retry_after: Duration,
}

impl Side {
    /// Starts the members of `binary`, on `hosts` or on the loopback. A put is tried again after `retry_after`.
    pub(crate) fn start(
        name: &'static str,
        binary: PathBuf,
        flags: &[String],
        retry_after: Duration,
        hosts: Option<Vec<Host>>,
    ) -> anyhow::Result<Side> {
        let mut options = ClusterOptions::new(binary, SIZE).flags(flags);
        options.links = false;
        let cluster = match hosts {
            None => Cluster::start(options)?,
            Some(hosts) => {
                let mut cluster = Cluster::on_hosts(options, hosts)?;
                let all: Vec<usize> = (0..SIZE).collect();
                cluster.bootstrap(&all);
                cluster.launch(&all)?;
                cluster
            }
        };
        let mut members = Vec::new();
        for member in 0..SIZE {
            let endpoint = Endpoint::from_shared(cluster.client_url(member))?;
            members.push(endpoint.connect_timeout(REQUEST_TIMEOUT).connect_lazy());
        }
        Ok(Side {
            name,
            cluster,
            members,
            retry_after,
        })
    }

    /// Waits for a healthy cluster, injects the fault at the leader and heals it. Returns how long no write was
    /// acknowledged.
    pub(crate) async fn lose_leader(&mut self, fault: Fault) -> anyhow::Result<Duration> {
        self.settle().await?;
        let rest = rand::rng().random_range(0..MAX_FAULT_DELAY_MS);
        tokio::time::sleep(Duration::from_millis(rest)).await;
        let leader = self.settle().await?;
        let begin = Instant::now();
        match fault {
            Fault::Kill => self.cluster.kill(leader),
            Fault::Pause => self.pause(leader)?,
        }
        let first = first_write(&self.members, self.retry_after, TIMEOUT).await;
        match fault {
            Fault::Kill => self.cluster.launch(&[leader])?,
            Fault::Pause => self.cluster.resume(leader)?,
        }
        let name = self.name;
        let first = first.with_context(|| {
            format!("{name}: no write succeeded within {TIMEOUT:?} after a {fault}")
        })?;
        Ok(first - begin)
    }

    /// A new connection to the member at this offset from the leader.
    pub(super) async fn member(&self, after_leader: usize) -> anyhow::Result<Channel> {
        let member = (self.settle().await? + after_leader) % SIZE;
        let endpoint = Endpoint::from_shared(self.cluster.client_url(member))?;
        Ok(endpoint.connect().await?)
    }

    /// Pauses a member and waits until it is stopped, since signals are asynchronous.
    fn pause(&mut self, member: usize) -> anyhow::Result<()> {
        self.cluster.pause(member)?;
        let pid = self.cluster.pid(member).context("leader is not running")?;
        let stopped = harness::eventually(TIMEOUT, || {
            let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
            // The name before the state may hold anything, even parentheses.
            stat.rsplit(") ")
                .next()
                .is_some_and(|rest| rest.starts_with('T'))
        });
        ensure!(stopped, "failed to stop process {pid}");
        Ok(())
    }

    /// Waits until all members serve linearizable reads and agree on the leader, and returns its index.
    async fn settle(&self) -> anyhow::Result<usize> {
        let begin = Instant::now();
        loop {
            if let Some(leader) = self.agreed_leader().await {
                return Ok(leader);
            }
            let name = self.name;
            ensure!(
                begin.elapsed() < TIMEOUT,
                "{name}: no leader for {TIMEOUT:?}"
            );
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    async fn agreed_leader(&self) -> Option<usize> {
        let (mut leaders, mut ids) = (Vec::new(), Vec::new());
        for member in &self.members {
            let mut maintenance = MaintenanceClient::new(member.clone());
            let status = maintenance.status(StatusRequest::default());
            let status = tokio::time::timeout(REQUEST_TIMEOUT, status)
                .await
                .ok()?
                .ok()?;
            leaders.push(status.get_ref().leader);
            ids.push(status.get_ref().header.as_ref()?.member_id);
            let mut kv = KvClient::new(member.clone());
            let read = kv.range(RangeRequest {
                key: "failover".into(),
                ..RangeRequest::default()
            });
            tokio::time::timeout(REQUEST_TIMEOUT, read)
                .await
                .ok()?
                .ok()?;
        }
        let first = leaders[0];
        let agreed = leaders.iter().all(|leader| *leader == first);
        let leader = ids.iter().position(|id| *id == first);
        leader.filter(|_| agreed)
    }
}
