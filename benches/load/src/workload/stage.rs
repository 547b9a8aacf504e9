//! Execution context of a workload: its cluster, and the shared steps of prefill, warm-up and measurement.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, bail};

use super::{Traffic, fill};
use crate::client::Connection;
use crate::cluster::{Cluster, Connect};
use crate::drive::{Clients, Operation, warm_up};
use crate::keys::Keys;
use crate::metric::{Figures, Metric, Row};
use crate::turns::Turns;
use crate::window::{Servers as _, Window};

/// Connections that fill a store.
const FILL_CONNECTIONS: usize = 4;

/// How often a cluster is looked at that is to come to rest, and what its processes may have worked meanwhile: etcd
/// commits every 100 ms, and the processor's clock ticks every 10 ms.
const LOOK: Duration = Duration::from_millis(500);
const AT_REST: Duration = Duration::from_millis(20);
/// How long what follows on filling a store may take.
const REST_WITHIN: Duration = Duration::from_secs(60);

/// A cluster with empty directories, and what is to be measured on it.
#[derive(Debug)]
pub struct Stage<'a> {
    /// What the row is called, or what the names of the phases' rows start with.
    pub name: &'a str,
    /// The cluster.
    pub cluster: &'a mut Cluster,
    /// The rest between a window's end and the reading of memory and written bytes.
    pub settle: Duration,
    /// With whom it shares the machine; it is its turn.
    pub turns: &'a Turns,
}

impl Stage<'_> {
    /// What the row of one phase is called.
    pub(super) fn phase(&self, phase: &str) -> String {
        format!("{}: {phase}", self.name)
    }

    /// Connections for as many clients of the usual kind.
    pub(super) async fn pool(
        &self,
        clients: usize,
        connections: usize,
    ) -> anyhow::Result<Vec<Connection>> {
        self.cluster
            .pool(Connect::usual(clients), connections)
            .await
    }

    /// Puts every key once, and returns when all members have all of them and are at rest: what they do with them later
    /// belongs to no request that is measured.
    pub(super) async fn fill(&self, keys: &Keys) -> anyhow::Result<()> {
        let pool = self.cluster.pool(Connect::All, FILL_CONNECTIONS).await?;
        fill::fill(&pool, keys).await?;
        for connection in &pool {
            fill::revision(connection).await?;
        }
        let rest = self.comes_to_rest();
        tokio::time::timeout(REST_WITHIN, rest)
            .await
            .context("store did not become idle after the prefill")?
    }

    async fn comes_to_rest(&self) -> anyhow::Result<()> {
        let mut before = self.cluster.usage()?.cpu;
        loop {
            tokio::time::sleep(LOOK).await;
            let now = self.cluster.usage()?.cpu;
            if now.saturating_sub(before) <= AT_REST {
                return Ok(());
            }
            before = now;
        }
    }

    /// Opens the window, when those with whom it takes turns are prepared too.
    pub(super) async fn window(&self) -> anyhow::Result<Window<'_, Cluster>> {
        self.turns.pass().await;
        Window::open(self.cluster, self.settle).await
    }

    /// Lets the others have their turn, if there are any.
    async fn pass(&self, window: &mut Window<'_, Cluster>) -> anyhow::Result<()> {
        match self.turns.is_shared() {
            true => window.leave_out(self.turns.pass()).await,
            false => Ok(()),
        }
    }

    /// Rests, and takes the cluster's memory and how its last start went as the figures of a row.
    pub(super) async fn at_rest(&self, name: &str, rest: Duration) -> anyhow::Result<Row> {
        tokio::time::sleep(rest.max(self.settle)).await;
        let startup = self.cluster.startup();
        let usage = self.cluster.usage()?;
        let milliseconds = |time: Duration| time.as_secs_f64() * 1e3;
        let figures = Figures::from([
            (Metric::ListeningMs, milliseconds(startup.listening)),
            (Metric::ReadyMs, milliseconds(startup.ready)),
            (Metric::StartCpuMs, milliseconds(startup.cpu)),
            (Metric::RssMib, usage.rss_kib as f64 / 1024.0),
            (Metric::PeakRssMib, usage.peak_kib as f64 / 1024.0),
        ]);
        Ok(Row {
            name: name.to_owned(),
            figures,
            error: None,
        })
    }

    /// Warms up, opens the window, runs the loop and closes the window.
    pub(super) async fn measure<O: Operation>(
        &self,
        traffic: &Traffic,
        operation: O,
    ) -> anyhow::Result<Vec<Row>> {
        let clients = traffic.clients.max(1);
        let connect = traffic.connect.unwrap_or(Connect::usual(clients));
        let pool = self.cluster.pool(connect, traffic.pool_size()).await?;
        let operation = Arc::new(operation);
        let warmup = traffic.warmup.unwrap_or((clients as u64).max(100));
        let warm = warm_up(&pool, clients, &operation, warmup).await;
        if let Some(error) = warm.error {
            bail!("{}: while warming up: {error}", self.name);
        }
        let before = fill::revision(&pool[0]).await?;
        let mut window = self.window().await?;
        let mut clients = Clients::new(&pool, clients, &operation);
        // Nobody's load has another's opening or closing between two of its turns.
        self.pass(&mut window).await?;
        for budget in self.turns.divide(traffic.budget()) {
            clients.go_on(budget).await;
            self.pass(&mut window).await?;
        }
        let outcome = clients.outcome();
        let writes = outcome.writes;
        let mut row = window.close(self.name, outcome).await?;
        let advanced = fill::revision(&pool[0]).await? - before;
        if row.error.is_none() && u64::try_from(advanced) != Ok(writes) {
            row.error = Some(format!("{writes} writes moved the revision by {advanced}"));
        }
        Ok(vec![row])
    }
}
