//! The etcd cluster under test: one or more members that are started, monitored and stopped together.
//!
//! Every cluster gets a fresh subdirectory and ports from the kernel. Dropping the [`Cluster`] kills its members and
//! removes the directory. Its resource usage is the sum over its members.

use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use bytes::Bytes;
use tempfile::TempDir;
use tokio::task::JoinSet;

use crate::client::{CallError, Connection, Rpc};
use crate::server::usage::Usage;
use crate::server::{Binary, Ports, Server, Startup};
use crate::window::Servers;

/// How long the members may take to agree on a leader once all of them are ready.
const LEADER_TIMEOUT: Duration = Duration::from_secs(30);
/// Another process can take an ephemeral port before the server binds it.
const START_ATTEMPTS: usize = 3;
/// The polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Which members a workload's clients talk to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Connect {
    /// The leader.
    Leader,
    /// All members, evenly by connection.
    All,
}

impl Connect {
    /// A single client connects to the leader, for the shortest path. Many are spread over all members.
    pub(crate) fn usual(clients: usize) -> Self {
        match clients {
            0 | 1 => Self::Leader,
            _ => Self::All,
        }
    }
}

/// The leader and its term.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Leadership {
    /// Where its clients connect.
    pub(crate) address: SocketAddr,
    /// Its term; every election raises it.
    pub(crate) term: u64,
}

/// A running cluster.
#[derive(Debug)]
pub struct Cluster {
    members: Vec<Server>,
    member_ports: Vec<Ports>,
    binary: Binary,
    startup: Startup,
    directory: TempDir,
}

impl Cluster {
    /// Starts `nodes` members of `binary` on empty directories and waits until all are ready and
    /// agree on their leader.
    pub async fn start(binary: &Binary, nodes: usize) -> anyhow::Result<Self> {
        let mut attempt = 1;
        loop {
            let directory = fresh_directory(binary)?;
            let member_ports = Ports::free(nodes.max(1))?;
            match launch(binary, &member_ports, directory.path()).await {
                Ok((members, startup)) => {
                    let cluster = Self {
                        members,
                        member_ports,
                        binary: binary.clone(),
                        startup,
                        directory,
                    };
                    cluster.leadership().await?;
                    return Ok(cluster);
                }
                Err(error) => retry_or_fail(&mut attempt, error, binary)?,
            }
        }
    }

    /// Stops all members with SIGTERM and restarts them with the same ports and data.
    pub(crate) async fn restart(&mut self) -> anyhow::Result<()> {
        for member in &mut self.members {
            member.terminate()?;
        }
        for member in &mut self.members {
            member.await_exit().await?;
        }
        let mut attempt = 1;
        loop {
            match launch(&self.binary, &self.member_ports, self.directory.path()).await {
                Ok(started) => {
                    (self.members, self.startup) = started;
                    break;
                }
                Err(error) => retry_or_fail(&mut attempt, error, &self.binary)?,
            }
        }
        self.leadership().await?;
        Ok(())
    }

    /// Opens `count` connections, rounded up so that each member has the same number.
    pub(crate) async fn pool(
        &self,
        connect: Connect,
        count: usize,
    ) -> anyhow::Result<Vec<Connection>> {
        Ok(Connection::pool(&self.addresses(connect).await?, count).await?)
    }

    /// Where clients connect.
    pub(crate) async fn addresses(&self, connect: Connect) -> anyhow::Result<Vec<SocketAddr>> {
        Ok(match connect {
            Connect::Leader => vec![self.leadership().await?.address],
            Connect::All => self.members.iter().map(Server::address).collect(),
        })
    }

    /// How many members there are.
    pub(crate) fn nodes(&self) -> usize {
        self.members.len()
    }

    /// The last startup: the times of the slowest member, and the CPU time of all.
    pub(crate) fn startup(&self) -> Startup {
        self.startup
    }

    /// Fails with the end of the log when a member is gone.
    pub fn check(&mut self) -> anyhow::Result<()> {
        self.members.iter_mut().try_for_each(Server::check)
    }

    /// The body of `/version`.
    pub async fn version(&self) -> anyhow::Result<String> {
        self.members[0].version().await
    }

    /// Waits until all members agree on a leader.
    pub(crate) async fn leadership(&self) -> anyhow::Result<Leadership> {
        let deadline = Instant::now() + LEADER_TIMEOUT;
        loop {
            let mut views = Vec::with_capacity(self.members.len());
            for member in &self.members {
                views.push(view(member.address()).await?);
            }
            if let Some(leadership) = agreed(&views) {
                return Ok(leadership);
            }
            if Instant::now() > deadline {
                bail!("no leader that all members agree on within {LEADER_TIMEOUT:?}: {views:?}");
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

impl Servers for Cluster {
    fn usage(&self) -> anyhow::Result<Usage> {
        self.members.iter().map(Server::usage).sum()
    }

    fn reset_peak(&self) -> anyhow::Result<()> {
        self.members.iter().try_for_each(Server::reset_peak)
    }

    async fn term(&self) -> anyhow::Result<Option<u64>> {
        let term = self.leadership().await?.term;
        Ok((self.nodes() > 1).then_some(term))
    }
}

/// One member's Status: its ID, leader and term.
#[derive(Debug, Clone, Copy)]
struct View {
    address: SocketAddr,
    member: u64,
    leader: u64,
    term: u64,
}

async fn view(address: SocketAddr) -> Result<View, CallError> {
    // An empty StatusRequest: a frame prefix and no message.
    let request = Bytes::from_static(&[0; 5]);
    let mut connection = Connection::open(address).await?;
    let status = connection.unary(Rpc::Status, request).await?;
    Ok(View {
        address,
        member: status.member,
        leader: status.number(4),
        term: status.number(6),
    })
}

/// The leader, if all views agree on it and on the term, and it is one of the queried members.
fn agreed(views: &[View]) -> Option<Leadership> {
    let first = views.first()?;
    let same = |view: &View| (view.leader, view.term) == (first.leader, first.term);
    if !views.iter().all(same) {
        return None;
    }
    let leader = views.iter().find(|view| view.member == first.leader)?;
    Some(Leadership {
        address: leader.address,
        term: leader.term,
    })
}

fn fresh_directory(binary: &Binary) -> anyhow::Result<TempDir> {
    std::fs::create_dir_all(&binary.directory)
        .and_then(|()| {
            tempfile::Builder::new()
                .prefix(&format!("{}-", binary.side))
                .tempdir_in(&binary.directory)
        })
        .with_context(|| {
            format!(
                "cannot create a directory in {}",
                binary.directory.display()
            )
        })
}

/// Starts all members at once and waits until they are ready.
async fn launch(
    binary: &Binary,
    member_ports: &[Ports],
    directory: &Path,
) -> anyhow::Result<(Vec<Server>, Startup)> {
    let mut starting = JoinSet::new();
    for at in 0..member_ports.len() {
        let mut server = Server::spawn(binary, member_ports, at, directory)?;
        starting.spawn(async move {
            let startup = server.ready().await?;
            anyhow::Ok((at, server, startup))
        });
    }
    let mut members = Vec::with_capacity(member_ports.len());
    let mut whole = Startup::default();
    while let Some(started) = starting.join_next().await {
        match started.map_err(anyhow::Error::from).flatten() {
            Ok((at, server, startup)) => {
                whole = whole.and(startup);
                members.push((at, server));
            }
            Err(error) => {
                // The others must release their ports and directories before a retry.
                starting.shutdown().await;
                return Err(error);
            }
        }
    }
    members.sort_by_key(|(at, _)| *at);
    Ok((
        members.into_iter().map(|(_, server)| server).collect(),
        whole,
    ))
}

/// Counts an attempt that failed on a port conflict. Returns any other error, and this one after too many attempts.
fn retry_or_fail(attempt: &mut usize, error: anyhow::Error, binary: &Binary) -> anyhow::Result<()> {
    let port_was_taken = format!("{error:#}").contains("address already in use");
    if port_was_taken && *attempt < START_ATTEMPTS {
        *attempt += 1;
        return Ok(());
    }
    Err(error.context(format!("cannot start {}", binary.path.display())))
}

#[cfg(test)]
mod tests;
