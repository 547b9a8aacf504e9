//! The cluster that rows run on, with its disks and an operator's view of it.

use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use etcd_client::Client;
use harness::{Cluster, ClusterOptions};
use tokio::time::{sleep, timeout};

use super::access::{self, Certificates, PASSWORD, USER};
use super::disk::{Disk, Freeze};
use super::{HOSTS, MEMBERS, Server};
use crate::Network;

/// The port of `--listen-metrics-urls`.
pub(super) const METRICS_PORT: u16 = 2381;
/// How long a new cluster may take to serve.
const START_LIMIT: Duration = Duration::from_secs(60);
/// The timeout of an operator's request.
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Three running members, and a fourth host. Fields drop in order: thaw, kill, unmount.
pub(super) struct Testbed<'a> {
    pub(super) freeze: Option<Freeze>,
    pub(super) cluster: Cluster,
    pub(super) disks: Vec<Disk>,
    pub(super) tls: Option<Certificates>,
    pub(super) network: &'a Network,
    /// How many rows have started on it.
    pub(super) rows: usize,
}

/// What all members agree on.
pub(super) struct Membership {
    pub(super) leader: usize,
    pub(super) ids: Vec<u64>,
}

impl<'a> Testbed<'a> {
    pub(super) async fn start(
        network: &'a Network,
        server: &Server,
        secure: bool,
    ) -> anyhow::Result<Testbed<'a>> {
        let tls = secure.then(Certificates::new).transpose()?;
        let disks = (0..MEMBERS).map(|_| Disk::new());
        let disks = disks.collect::<anyhow::Result<Vec<_>>>()?;
        let scheme = if secure { "https" } else { "http" };
        let mut options = ClusterOptions::new(&server.etcd, HOSTS)
            .flags([
                format!("--listen-metrics-urls=http://0.0.0.0:{METRICS_PORT}"),
                // The check refuses changes of membership for 5 s after the previous row's repair.
                "--strict-reconfig-check=false".to_owned(),
            ])
            .flags(tls.iter().flat_map(Certificates::flags));
        options.peer_scheme = scheme;
        let hosts = (0..HOSTS).map(|i| harness::Host {
            client_scheme: scheme,
            disk: disks.get(i).map(Disk::path),
            ..Network::host(i)
        });
        let mut testbed = Testbed {
            freeze: None,
            cluster: Cluster::on_hosts(options, hosts.collect())?,
            disks,
            tls,
            network,
            rows: 0,
        };
        let members: Vec<usize> = (0..MEMBERS).collect();
        testbed.cluster.bootstrap(&members);
        testbed.cluster.launch(&members)?;
        if secure {
            let enabled = timeout(START_LIMIT, testbed.enable_auth()).await;
            enabled?.context("failed to enable authentication")?;
        }
        Ok(testbed)
    }

    pub(super) fn is_secure(&self) -> bool {
        self.tls.is_some()
    }

    pub(super) fn endpoints(&self) -> Vec<String> {
        (0..MEMBERS).map(|i| self.cluster.client_url(i)).collect()
    }

    /// A new client of one member.
    pub(super) async fn client(&self, member: usize) -> anyhow::Result<Client> {
        let connect = access::connect(member, self.tls.as_ref(), self.is_secure());
        let connected = timeout(REQUEST_TIMEOUT, connect).await;
        connected.with_context(|| format!("failed to log in at member {member}"))?
    }

    /// Waits until every member serves linearizable reads, and all name the same leader.
    pub(super) async fn await_healthy(&self, limit: Duration) -> anyhow::Result<Membership> {
        let start = Instant::now();
        loop {
            match self.membership().await {
                Ok(membership) => return Ok(membership),
                Err(error) if start.elapsed() > limit => {
                    return Err(error.context(format!("not healthy within {limit:?}")));
                }
                Err(_) => sleep(Duration::from_millis(100)).await,
            }
        }
    }

    async fn membership(&self) -> anyhow::Result<Membership> {
        let (mut ids, mut leaders) = (Vec::new(), Vec::new());
        for member in 0..MEMBERS {
            let query = async {
                let mut client = self.client(member).await?;
                client.get("health", None).await?;
                anyhow::Ok(client.status().await?)
            };
            let status = timeout(Duration::from_secs(2), query).await;
            let status = status.map_err(anyhow::Error::from).flatten();
            let status = status.with_context(|| format!("member {member} does not serve"))?;
            ids.push(status.header().context("no header")?.member_id());
            leaders.push(status.leader());
        }
        let agreed = |id: &u64| leaders.iter().all(|leader| leader == id);
        match ids.iter().position(agreed) {
            Some(leader) => Ok(Membership { leader, ids }),
            None => bail!("the members name different leaders"),
        }
    }

    async fn enable_auth(&self) -> anyhow::Result<()> {
        let mut client = access::connect(0, self.tls.as_ref(), false).await?;
        client.user_add(USER, PASSWORD, None).await?;
        client.role_add(USER).await?;
        client.user_grant_role(USER, USER).await?;
        client.auth_enable().await?;
        Ok(())
    }
}

impl Drop for Testbed<'_> {
    /// The next cluster must not inherit the faults of a row that failed.
    fn drop(&mut self) {
        for member in 0..MEMBERS {
            // If this fails, so does the next cluster's start, with a better message.
            drop(self.network.heal(member));
        }
        drop(self.network.unpin_clients());
    }
}
