//! Execution context of a workload: its cluster, and the shared steps of prefill, warm-up and measurement.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, bail};

use super::{Traffic, fill};
use crate::client::Connection;
use crate::cluster::{Cluster, Connect};
use crate::drive::{Clients, Operation, warm_up};
use crate::keys::Keys;
use crate::metric::{Measurements, Metric, Row};
use crate::turns::Turns;
use crate::window::{Servers as _, Window};

/// Connections that fill a store.
const FILL_CONNECTIONS: usize = 4;

/// The polling interval while waiting for an idle cluster, and the CPU time per interval that counts as idle: etcd
/// commits every 100 ms, and the CPU clock ticks every 10 ms.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
const IDLE_CPU_MAX: Duration = Duration::from_millis(20);
/// The timeout for background work after filling a store.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// A cluster with empty directories, and what is to be measured on it.
#[derive(Debug)]
pub struct Stage<'a> {
    /// The row's name, or the prefix of its phases' row names.
    pub name: &'a str,
    /// The cluster.
    pub cluster: &'a mut Cluster,
    /// The delay between the end of a window and reading memory and written bytes.
    pub settle: Duration,
    /// The time-slicing with other runs. This run holds the turn.
    pub turns: &'a Turns,
}

impl Stage<'_> {
    /// The row name of one phase.
    pub(super) fn phase(&self, phase: &str) -> String {
        format!("{}: {phase}", self.name)
    }

    /// Connections for this many clients, distributed as [`Connect::usual`] decides.
    pub(super) async fn pool(
        &self,
        clients: usize,
        connections: usize,
    ) -> anyhow::Result<Vec<Connection>> {
        self.cluster
            .pool(Connect::usual(clients), connections)
            .await
    }

    /// Puts every key once and waits until all members have them and are idle, so that deferred work is not charged to
    /// the measured requests.
    pub(super) async fn fill(&self, keys: &Keys) -> anyhow::Result<()> {
        let pool = self.cluster.pool(Connect::All, FILL_CONNECTIONS).await?;
        fill::fill(&pool, keys).await?;
        for connection in &pool {
            fill::revision(connection).await?;
        }
        let rest = self.await_idle();
        tokio::time::timeout(IDLE_TIMEOUT, rest)
            .await
            .context("store did not become idle after the prefill")?
    }

    async fn await_idle(&self) -> anyhow::Result<()> {
        let mut before = self.cluster.usage()?.cpu;
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            let now = self.cluster.usage()?.cpu;
            if now.saturating_sub(before) <= IDLE_CPU_MAX {
                return Ok(());
            }
            before = now;
        }
    }

    /// Opens the window once the interleaved runs are prepared too.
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

    /// Waits for `rest`, then returns a row with the cluster's memory and its last startup timings.
    pub(super) async fn at_rest(&self, name: &str, rest: Duration) -> anyhow::Result<Row> {
        tokio::time::sleep(rest.max(self.settle)).await;
        let startup = self.cluster.startup();
        let usage = self.cluster.usage()?;
        let milliseconds = |time: Duration| time.as_secs_f64() * 1e3;
        let measurements = Measurements::from([
            (Metric::ListeningMs, milliseconds(startup.listening)),
            (Metric::ReadyMs, milliseconds(startup.ready)),
            (Metric::StartCpuMs, milliseconds(startup.cpu)),
            (Metric::RssMib, usage.rss_kib as f64 / 1024.0),
            (Metric::PeakRssMib, usage.peak_kib as f64 / 1024.0),
        ]);
        Ok(Row {
            name: name.to_owned(),
            figures: measurements,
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
        // No run opens or closes its window between two turns of another.
        self.pass(&mut window).await?;
        for budget in self.turns.divide(traffic.budget()) {
            clients.resume(budget).await;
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
