//! LeaseKeepAlive workload: many leases, renewed over several streams.

use std::sync::Arc;

use anyhow::ensure;
use bytes::Bytes;
use clap::Args;
use proto::etcdserverpb::{LeaseGrantRequest, LeaseKeepAliveRequest};
use tokio::task::JoinSet;

use super::stage::Stage;
use crate::client::{CallError, Connection, Duplex, Rpc, framed};
use crate::drive::{Budget, Operation, Order, Outcome, Quota, SharedOutcome, closed_loop};
use crate::metric::Row;
use crate::reply::Outline;

/// Long enough that no lease runs out while it is being measured, in seconds.
const TTL: i64 = 3_600;

/// The workload's settings.
#[derive(Debug, Clone, Args)]
pub struct LeaseKeepalive {
    /// Number of leases, granted before the measurement
    #[arg(long, default_value_t = 10_000)]
    pub leases: u64,
    /// Number of clients, each with a stream and one request in flight
    #[arg(long, default_value_t = 100)]
    pub clients: u64,
    /// TCP connections the clients share
    #[arg(long, default_value_t = 10)]
    pub connections: usize,
    /// Requests to make
    #[arg(long, default_value_t = 200_000)]
    pub total: u64,
}

impl LeaseKeepalive {
    pub(super) async fn run(&self, stage: &Stage<'_>) -> anyhow::Result<Vec<Row>> {
        let pool = stage.pool(self.clients as usize, self.connections).await?;
        let renewers = Renewers::open(&pool, self.leases, self.clients).await?;
        let window = stage.window().await?;
        let quota = Arc::new(Quota::new(Budget::total(self.total)));
        let outcome = renewers.run(&quota).await;
        Ok(vec![window.close(stage.name, outcome).await?])
    }
}

/// Clients with leases and streams to renew them.
#[derive(Debug)]
pub(super) struct Renewers(Vec<(Duplex, Vec<u64>)>);

impl Renewers {
    /// Grants the leases and opens a stream for each client.
    pub(super) async fn open(
        pool: &[Connection],
        leases: u64,
        clients: u64,
    ) -> anyhow::Result<Self> {
        let granted = closed_loop(pool, 64, &Arc::new(Grants), Budget::total(leases)).await;
        if let Some(error) = granted.error {
            anyhow::bail!("while granting leases: {error}");
        }
        let clients = clients.clamp(1, leases.max(1));
        let mut all = Vec::new();
        for client in 0..clients {
            let connection = &pool[client as usize % pool.len()];
            let stream = connection.clone().duplex(Rpc::LeaseKeepAlive).await?;
            let own = (client + 1..=leases).step_by(clients as usize);
            all.push((stream, own.collect()));
        }
        Ok(Self(all))
    }

    /// Each renews its leases in turn.
    pub(super) async fn run(self, quota: &Arc<Quota>) -> Outcome {
        let totals = Arc::new(SharedOutcome::empty());
        let mut tasks = JoinSet::new();
        for (stream, leases) in self.0 {
            tasks.spawn(keep_alive(quota.clone(), totals.clone(), stream, leases));
        }
        while let Some(task) = tasks.join_next().await {
            if let Err(error) = task.expect("nothing here panics or is cancelled") {
                totals.lock().fail(&error);
            }
        }
        totals.take()
    }
}

/// Grants the leases 1, 2, 3, ….
struct Grants;

impl Operation for Grants {
    fn call(&self, number: u64) -> (Rpc, Bytes) {
        let grant = LeaseGrantRequest {
            ttl: TTL,
            id: number.cast_signed() + 1,
        };
        (Rpc::LeaseGrant, framed(&grant))
    }

    fn order(&self, _number: u64) -> Order {
        Order::Any
    }

    fn check(&self, number: u64, reply: &Outline) -> anyhow::Result<()> {
        ensure!(
            (reply.number(2), reply.number(3)) == (number + 1, TTL.cast_unsigned()),
            "lease {} was not granted as requested",
            number + 1
        );
        Ok(())
    }
}

/// Renews the client's leases round-robin until the quota is used up.
async fn keep_alive(
    quota: Arc<Quota>,
    totals: Arc<SharedOutcome>,
    mut stream: Duplex,
    leases: Vec<u64>,
) -> Result<(), CallError> {
    for lease in leases.iter().cycle() {
        let Some(number) = quota.take() else {
            break;
        };
        let id = lease.cast_signed();
        let began = quota.due(number).await;
        stream.send(framed(&LeaseKeepAliveRequest { id }))?;
        let reply = stream.next().await?;
        if (reply.number(2), reply.number(3)) != (*lease, TTL.cast_unsigned()) {
            return Err(CallError::Wrong(format!(
                "lease {lease} was not kept alive"
            )));
        }
        totals.lock().record(began.elapsed());
    }
    Ok(())
}
