//! The controller trait, and a supervisor that restarts failed controllers with backoff.

#[cfg(test)]
mod tests;

use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use faults::Backoff;
use faults::Unit;
use kube::Client;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::Error;

/// The backoff before the first restart of a controller.
const INITIAL_BACKOFF: Duration = Duration::from_secs(1);
/// The maximum backoff between restarts.
const MAX_BACKOFF: Duration = Duration::from_secs(60);
/// A run of this length resets the backoff.
const BACKOFF_RESET_AFTER: Duration = Duration::from_secs(120);

/// A controller: a control loop that runs against the API server until it is stopped.
#[async_trait]
pub trait Controller: Send + Sync + 'static {
    /// The controller's name in logs; the same as in Kubernetes, if it exists there.
    fn name(&self) -> &'static str;

    /// Runs the controller until `stop` is cancelled.
    ///
    /// # Errors
    ///
    /// If it cannot continue. [`supervise`] then restarts it.
    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error>;
}

/// Runs controllers until `stop`, each in its own task. One that exits early or panics is restarted with a backoff from
/// 1 s to 60 s. Returns when all have stopped.
pub async fn supervise(
    controllers: Vec<Arc<dyn Controller>>,
    client: Client,
    stop: CancellationToken,
) {
    let mut tasks = tokio::task::JoinSet::new();
    for one in controllers {
        let (client, stop) = (client.clone(), stop.clone());
        tasks.spawn(keep(one.name(), stop.clone(), move || {
            let (one, client, stop) = (one.clone(), client.clone(), stop.clone());
            async move { one.run(client, stop).await }
        }));
    }
    while tasks.join_next().await.is_some() {}
}

/// Polls `work` until it is done or `stop`, whichever is first; a stop is no error.
///
/// # Errors
///
/// Those of `work`.
pub async fn until(
    stop: &CancellationToken,
    work: impl Future<Output = Result<(), Error>>,
) -> Result<(), Error> {
    tokio::select! {
        () = stop.cancelled() => Ok(()),
        ended = work => ended,
    }
}

async fn keep<F, Fut>(name: &'static str, stop: CancellationToken, start: F)
where
    F: Fn() -> Fut,
    Fut: Future<Output = Result<(), Error>> + Send + 'static,
{
    let mut backoff = Backoff::new(INITIAL_BACKOFF, MAX_BACKOFF);
    while !stop.is_cancelled() {
        let started = Instant::now();
        let ended = faults::catch_async(Unit::Controller, name, pin!(start())).await;
        if stop.is_cancelled() {
            return;
        }
        match ended {
            Ok(Ok(())) => tracing::warn!(name, "controller exited unexpectedly, restarting"),
            Ok(Err(error)) => tracing::warn!(name, %error, "controller failed, restarting"),
            Err(error) => tracing::error!(name, %error, "controller panicked, restarting"),
        }
        if started.elapsed() >= BACKOFF_RESET_AFTER {
            backoff.reset();
        }
        tokio::select! {
            () = stop.cancelled() => return,
            () = tokio::time::sleep(backoff.next_delay()) => {}
        }
    }
}
