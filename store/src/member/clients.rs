//! Serves the client listeners, and closes them while the member is [unfit](super::health).
//!
//! Clients and load balancers take a refused connection as the signal to use another member.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinSet;

use super::Running;
use super::health::Unfit;
use crate::config::Config;
use crate::gateway;
use crate::http::{self, Access, Probe};
use crate::serve::{self, Address, Bound, ConnectionLimit, Options, Services};
use crate::spans::Spans;

/// How long to wait when an address was taken while its listener was closed.
const BIND_RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// The services of the client listeners.
pub(super) fn services(running: &Running, config: &Config, spans: Option<Arc<Spans>>) -> Services {
    let probe: Arc<dyn Probe> = running.member.clone();
    let metrics = running.member.metrics.clone();
    let access = Access::new(config);
    let routes = running.member.routes();
    let gateway = config
        .enable_grpc_gateway
        .then(|| gateway::router(routes.clone(), config.max_receive_bytes()));
    let v2 = config
        .enable_v2
        .then(|| http::v2::router(running.member.clone()));
    Services {
        routes,
        kv: Some(running.member.kv_service()),
        http: http::client_router(probe, metrics.clone(), gateway, v2, access),
        metrics_http: axum::Router::new(),
        metrics,
        spans,
        apart: running.writers.clone(),
    }
}

/// The client listeners of a member.
pub(super) struct Listeners {
    pub(super) services: Services,
    pub(super) options: Options,
    pub(super) limit: ConnectionLimit,
    pub(super) unfit: watch::Receiver<Option<Unfit>>,
}

impl Listeners {
    /// Serves until `stop` turns true and the open connections have ended.
    pub(super) async fn run(mut self, bound: Vec<Bound>, mut stop: watch::Receiver<bool>) {
        // Connections drain in these tasks, so that listeners can reopen meanwhile.
        let mut serving = JoinSet::new();
        tokio::select! {
            () = self.serve_while_fit(bound, &mut serving) => {}
            _ = stop.wait_for(|stop| *stop) => {}
        }
        serving.join_all().await;
    }

    async fn serve_while_fit(&mut self, mut bound: Vec<Bound>, serving: &mut JoinSet<()>) {
        let addresses: Vec<Address> = bound.iter().map(Bound::to_address).collect();
        loop {
            // Dropping the sender stops the listeners.
            let (open, closed) = watch::channel(false);
            let (services, options) = (self.services.clone(), self.options.clone());
            serving.spawn(serve::run_within(
                self.limit.clone(),
                bound,
                services,
                options,
                closed,
            ));
            let Ok(Some(cause)) = self
                .unfit
                .wait_for(Option::is_some)
                .await
                .map(|unfit| *unfit)
            else {
                return;
            };
            tracing::warn!(%cause, "closing client listeners, so that clients use other members");
            drop(open);
            if self.unfit.wait_for(Option::is_none).await.is_err() {
                return;
            }
            while serving.try_join_next().is_some() {}
            bound = reopen(&addresses).await;
            tracing::info!("reopened client listeners");
        }
    }
}

async fn reopen(addresses: &[Address]) -> Vec<Bound> {
    let failures = faults::FailureLog::default();
    loop {
        match addresses.iter().map(Address::bind).collect() {
            Ok(bound) => return bound,
            Err(error) => failures.transient("reopen listeners", "clients", error),
        }
        tokio::time::sleep(BIND_RETRY_INTERVAL).await;
    }
}
