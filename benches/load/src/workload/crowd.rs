//! Mixed workload: the latency of lease renewals, lists and gets while many writers saturate the store.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::bail;
use bytes::Bytes;
use clap::Args;
use proto::etcdserverpb::PutRequest;
use tokio::sync::oneshot;

use super::lease_keepalive::Renewers;
use super::put::Puts;
use super::range::Range;
use super::stage::Stage;
use crate::client::{Connection, Rpc, framed};
use crate::cluster::Connect;
use crate::drive::{
    Budget, Operation, Order, Outcome, Quota, closed_loop, closed_loop_of, warm_up,
};
use crate::keys::Keys;
use crate::metric::Row;
use crate::reply::Outline;
use crate::window::seen;

/// The size of the values that the other clients read.
const VALUE_SIZE: usize = 256;
/// Leases that the others renew.
const LEASES: u64 = 1_000;
/// Connections of the writers.
const CONNECTIONS_MAX: usize = 100;

/// The workload's settings.
#[derive(Debug, Clone, Args)]
pub struct Crowd {
    /// Number of writing clients
    #[arg(long, default_value_t = 1_000)]
    pub writers: usize,
    /// Number of other clients: half renew leases, a quarter list, a quarter get single keys
    #[arg(long, default_value_t = 40)]
    pub others: usize,
    /// Number of different keys
    #[arg(long, default_value_t = 10_000)]
    pub key_space_size: u64,
    /// Entries in each list
    #[arg(long, default_value_t = 500)]
    pub limit: u64,
    /// Overload mode: put values of this many bytes on keys that the others do not read, and continue when rejected
    #[arg(long, value_name = "BYTES")]
    pub overload: Option<usize>,
    /// Renewals and gets per second, with a tenth as many lists; 0 for a closed loop, in which a faster store does more
    #[arg(long, default_value_t = 0.0)]
    pub rate: f64,
    /// Seconds to run
    #[arg(long, default_value_t = 10.0)]
    pub seconds: f64,
}

impl Crowd {
    pub(super) async fn run(&self, stage: &Stage<'_>) -> anyhow::Result<Vec<Row>> {
        let keys = Keys::new(1, self.key_space_size, false, VALUE_SIZE);
        stage.fill(&keys).await?;
        match self.overload {
            None => self.beside(stage, keys.clone(), Puts { keys }).await,
            Some(value_size) => {
                let own = Keys::new(1, self.key_space_size, false, value_size);
                self.beside(stage, keys, Excess(own)).await
            }
        }
    }

    /// Runs the other clients on `keys` while the writers run `puts`.
    async fn beside(
        &self,
        stage: &Stage<'_>,
        keys: Keys,
        puts: impl Operation,
    ) -> anyhow::Result<Vec<Row>> {
        let writers = self.writers.max(1);
        let pool = stage
            .pool(writers, writers.div_ceil(10).min(CONNECTIONS_MAX))
            .await?;
        let puts = Arc::new(puts);
        if let Some(error) = warm_up(&pool, writers, &puts, writers as u64).await.error {
            bail!("while warming up: {error}");
        }

        let (prepared, are_prepared) = oneshot::channel();
        let (go, may_go) = oneshot::channel();
        let others = Others {
            addresses: stage.cluster.addresses(Connect::All).await?,
            clients: self.others.div_ceil(4),
            keys,
            limit: self.limit,
            budget: self.budget(),
            rate: self.rate,
        };
        // On their own thread: on the writers' they would wait for the generator, not for the store.
        let others = tokio::task::spawn_blocking(move || {
            tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build()?
                .block_on(others.run(prepared, may_go))
        });
        if are_prepared.await.is_err() {
            others.await??;
            bail!("the other clients ended before they began");
        }
        let window = stage.window().await?;
        // They have reported ready. If they have failed since, their result has the cause.
        let _ = go.send(());
        let outcome = closed_loop(&pool, writers, &puts, self.budget()).await;
        let mut rows = vec![window.close(&stage.phase("put"), outcome).await?];
        for (phase, outcome) in others.await?? {
            rows.push(seen(&stage.phase(phase), outcome, self.seconds));
        }
        Ok(rows)
    }

    fn budget(&self) -> Budget {
        Budget {
            total: None,
            time: Some(Duration::from_secs_f64(self.seconds.max(0.0))),
        }
    }
}

/// Puts that overload the store.
struct Excess(Keys);

impl Operation for Excess {
    fn call(&self, number: u64) -> (Rpc, Bytes) {
        let put = PutRequest {
            key: [b"excess/", &self.0.visit(number)[..]].concat().into(),
            value: self.0.value(number),
            ..PutRequest::default()
        };
        (Rpc::Put, framed(&put))
    }

    fn order(&self, _number: u64) -> Order {
        Order::Greater
    }

    fn check(&self, _number: u64, _reply: &Outline) -> anyhow::Result<()> {
        Ok(())
    }

    fn is_overload(&self) -> bool {
        true
    }
}

/// The clients that do not write.
struct Others {
    addresses: Vec<SocketAddr>,
    /// The number of listing clients. As many get single keys, and twice as many renew leases.
    clients: usize,
    keys: Keys,
    limit: u64,
    budget: Budget,
    rate: f64,
}

impl Others {
    /// Returns the outcome of each kind of client.
    async fn run(
        self,
        prepared: oneshot::Sender<()>,
        may_go: oneshot::Receiver<()>,
    ) -> anyhow::Result<[(&'static str, Outcome); 3]> {
        let clients = self.clients.max(1);
        let connect = || Connection::pool(&self.addresses, clients.div_ceil(10));
        let (renewing, listing, getting) = (connect().await?, connect().await?, connect().await?);
        let renewers = Renewers::open(&renewing, LEASES, 2 * clients as u64).await?;
        let reads = |limit| {
            let range = Range {
                limit,
                ..Range::default()
            };
            Arc::new(range.reads(self.keys.clone()))
        };
        let (lists, gets) = (reads(self.limit), reads(0));
        if prepared.send(()).is_err() || may_go.await.is_err() {
            bail!("writers stopped early");
        }
        let [renewals, listings, getting_quota] = [1.0, 0.1, 1.0]
            .map(|share| Arc::new(Quota::new(self.budget).at_rate(self.rate * share)));
        let (renewed, listed, got) = tokio::join!(
            renewers.run(&renewals),
            closed_loop_of(&listing, clients, &lists, &listings),
            closed_loop_of(&getting, clients, &gets, &getting_quota),
        );
        Ok([("renewal", renewed), ("list", listed), ("get", got)])
    }
}
