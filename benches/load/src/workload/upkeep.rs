//! Maintenance workload: put latency during a compaction and during a snapshot.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::bail;
use clap::Args;
use proto::etcdserverpb::{CompactionRequest, SnapshotRequest};

use super::fill;
use super::put::Puts;
use super::stage::Stage;
use crate::client::{CallError, Connection, Rpc, framed};
use crate::drive::{Budget, Quota, closed_loop, closed_loop_of, warm_up};
use crate::keys::Keys;
use crate::metric::{Metric, Row};

/// Clients that write what is to be compacted.
const FILLERS: usize = 1_000;

/// The workload's settings.
#[derive(Debug, Clone, Args)]
pub struct Upkeep {
    /// Revisions to compact, each a put
    #[arg(long, default_value_t = 1_000_000)]
    pub revisions: u64,
    /// Number of different keys
    #[arg(long, default_value_t = 100_000)]
    pub key_space_size: u64,
    /// Bytes in each value
    #[arg(long, default_value_t = 256)]
    pub value_size: usize,
    /// Number of concurrent writing clients
    #[arg(long, default_value_t = 100)]
    pub clients: usize,
    /// Duration of the baseline without compaction or snapshot, in seconds
    #[arg(long, default_value_t = 5.0)]
    pub seconds: f64,
}

impl Upkeep {
    pub(super) async fn run(&self, stage: &Stage<'_>) -> anyhow::Result<Vec<Row>> {
        let keys = Keys::new(1, self.key_space_size, false, self.value_size);
        let puts = Arc::new(Puts { keys });
        let pool = stage.pool(FILLERS, FILLERS.div_ceil(10)).await?;
        let filled = closed_loop(&pool, FILLERS, &puts, Budget::total(self.revisions)).await;
        if let Some(error) = filled.error {
            bail!("while filling the store: {error}");
        }
        drop(pool);

        let connection = stage.pool(1, 1).await?.remove(0);
        let quiet = async {
            tokio::time::sleep(Duration::from_secs_f64(self.seconds.max(0.0))).await;
            Ok(())
        };
        let mut rows = vec![self.beside(stage, &puts, "quiet", quiet).await?];
        let compaction = compact(connection.clone());
        rows.push(self.beside(stage, &puts, "compaction", compaction).await?);
        let snapshot = read_snapshot(connection);
        rows.push(self.beside(stage, &puts, "snapshot", snapshot).await?);

        let quiet = rows[0].figures.get(&Metric::P99Us).copied();
        for row in &mut rows[1..] {
            if let (Some(quiet), Some(p99)) = (quiet, row.figures.get(&Metric::P99Us)) {
                let times = p99 / quiet;
                row.figures.insert(Metric::TimesQuietP99, times);
            }
        }
        Ok(rows)
    }

    /// Puts for as long as `work` takes.
    async fn beside(
        &self,
        stage: &Stage<'_>,
        puts: &Arc<Puts>,
        phase: &str,
        work: impl Future<Output = Result<(), CallError>>,
    ) -> anyhow::Result<Row> {
        let clients = self.clients.max(1);
        let pool = stage.pool(clients, clients.div_ceil(10)).await?;
        if let Some(error) = warm_up(&pool, clients, puts, clients as u64).await.error {
            bail!("while warming up: {error}");
        }
        let window = stage.window().await?;
        let quota = Arc::new(Quota::new(Budget::endless()));
        let work = async {
            let began = Instant::now();
            let done = work.await;
            quota.end();
            (done, began.elapsed())
        };
        let (mut outcome, (done, took)) =
            tokio::join!(closed_loop_of(&pool, clients, puts, &quota), work);
        if let Err(error) = done {
            outcome.fail(&error);
        }
        let mut row = window.close(&stage.phase(phase), outcome).await?;
        row.figures.insert(Metric::TookMs, took.as_secs_f64() * 1e3);
        Ok(row)
    }
}

/// Compacts at the latest revision and waits for the physical compaction.
async fn compact(mut connection: Connection) -> Result<(), CallError> {
    let compaction = CompactionRequest {
        revision: fill::revision(&connection).await?,
        physical: true,
    };
    connection.unary(Rpc::Compact, framed(&compaction)).await?;
    Ok(())
}

/// Takes a snapshot as `etcdctl snapshot save` does, and throws it away.
async fn read_snapshot(mut connection: Connection) -> Result<(), CallError> {
    let mut left = 1;
    let request = framed(&SnapshotRequest::default());
    connection
        .server_stream(Rpc::Snapshot, request, |part| left = part.number(2))
        .await?;
    if left != 0 {
        return Err(CallError::Wrong(format!("{left} bytes are missing")));
    }
    Ok(())
}
