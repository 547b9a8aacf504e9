//! Leader election on a Lease: the holder does the work, renews the Lease, and stops when it cannot renew.
//!
//! The rules are those of client-go's `tools/leaderelection`: a Lease may be taken over once no renewal has been
//! observed for its duration. That is measured on the local clock, so clock skew does not matter.

mod record;
#[cfg(test)]
mod tests;

use std::future::Future;
use std::sync::LazyLock;
use std::time::Duration;

use kube::Client;
use prometheus::{Gauge, GaugeVec};
use serde_json::Value;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::call::{self, text};
use crate::resource::Resource;
use crate::{Error, FailureLog};
use record::{Decision, Observed};

static IS_LEADER: LazyLock<GaugeVec> = LazyLock::new(|| {
    let help = "1 if this process holds the named Lease, 0 if it is a candidate.";
    crate::metrics::gauge("leader_election_master_status", help, &["name"])
});

/// A candidate's leader election configuration.
#[derive(Clone, Debug)]
pub struct Election {
    /// The namespace of the Lease, `kube-system` for upstream's components.
    pub namespace: String,
    /// The name of the Lease.
    pub name: String,
    /// The candidate's `holderIdentity`; unique for each process.
    pub identity: String,
    /// How long a Lease holds without being renewed: 15 s.
    pub lease_duration: Duration,
    /// How long renewals may fail before the leader gives up: 10 s.
    pub renew_deadline: Duration,
    /// The interval between attempts: 2 s. Candidates add a random jitter of up to 1.2 times that.
    pub retry_period: Duration,
}

impl Election {
    /// Creates a configuration with the default durations of Kubernetes.
    #[must_use]
    pub fn new(
        namespace: impl Into<String>,
        name: impl Into<String>,
        identity: impl Into<String>,
    ) -> Self {
        Self {
            namespace: namespace.into(),
            name: name.into(),
            identity: identity.into(),
            lease_duration: Duration::from_secs(15),
            renew_deadline: Duration::from_secs(10),
            retry_period: Duration::from_secs(2),
        }
    }

    /// Waits until this process is the leader, and then runs `lead`. Its token is cancelled with `stop`, after which it
    /// has `renew_deadline` to finish. If the Lease is lost, `lead` is dropped at once, since another process may lead;
    /// otherwise the Lease is released at the end. Returns whether it was lost.
    pub async fn run<F, Fut>(&self, client: &Client, stop: &CancellationToken, lead: F) -> bool
    where
        F: FnOnce(CancellationToken) -> Fut,
        Fut: Future<Output = ()>,
    {
        let (mut observed, failures) = (Observed::default(), FailureLog::default());
        let status = Status(IS_LEADER.with_label_values(&[&self.name]));
        let acquired = tokio::select! {
            () = stop.cancelled() => false,
            () = self.acquire(client, &mut observed, &failures) => true,
        };
        if !acquired {
            return false;
        }
        tracing::info!(
            lease = self.name,
            identity = self.identity,
            "acquired leader lease"
        );
        status.0.set(1.0);
        let term = stop.child_token();
        let leading = std::pin::pin!(lead(term.clone()));
        let lost = tokio::select! {
            () = leading => false,
            () = stopped(stop, self.renew_deadline) => false,
            () = self.renew(client, &mut observed, &failures) => true,
        };
        term.cancel();
        drop(status);
        if lost {
            tracing::warn!(
                lease = self.name,
                identity = self.identity,
                "lost leader lease"
            );
        } else if let Err(error) = call::within(self.renew_deadline, self.release(client)).await {
            tracing::warn!(lease = self.name, %error, "failed to release the leader lease");
        }
        lost
    }

    async fn acquire(&self, client: &Client, observed: &mut Observed, failures: &FailureLog) {
        while !self.attempt(client, observed, failures).await {
            let jitter = rand::random_range(1.0..2.2);
            tokio::time::sleep(self.retry_period.mul_f64(jitter)).await;
        }
    }

    /// Renews for as long as that succeeds.
    async fn renew(&self, client: &Client, observed: &mut Observed, failures: &FailureLog) {
        let mut renewed = Instant::now();
        loop {
            tokio::time::sleep(self.retry_period).await;
            let deadline = renewed + self.renew_deadline;
            let attempt = self.attempt(client, observed, failures);
            match tokio::time::timeout_at(deadline, attempt).await {
                Ok(true) => renewed = Instant::now(),
                Ok(false) if Instant::now() < deadline && observed.is_held_by(&self.identity) => {}
                Ok(false) | Err(_) => return,
            }
        }
    }

    async fn attempt(
        &self,
        client: &Client,
        observed: &mut Observed,
        failures: &FailureLog,
    ) -> bool {
        // Leaves time for a second attempt on a new connection before the deadline.
        let limit = (self.renew_deadline / 2).max(Duration::from_secs(1));
        let held = call::within(limit, self.try_acquire_or_renew(client, observed)).await;
        failures.track("acquire or renew the leader lease", &self.name, &held);
        held.unwrap_or(false)
    }

    async fn try_acquire_or_renew(
        &self,
        client: &Client,
        observed: &mut Observed,
    ) -> Result<bool, Error> {
        let resource = resource();
        let path = resource.object(&self.namespace, &self.name);
        let live = match call::get(client, &path).await {
            Ok(live) => Some(live),
            Err(error) if error.is_not_found() => None,
            Err(error) => return Err(error),
        };
        if let Some(live) = &live {
            observed.observe(live, Instant::now());
        }
        let terms = record::Terms {
            name: &self.name,
            namespace: &self.namespace,
            identity: &self.identity,
            lease_duration: self.lease_duration,
        };
        match record::decide(&terms, live, observed, Instant::now(), &micro_now()) {
            Decision::Wait => Ok(false),
            Decision::Create(lease) => {
                let path = resource.collection(&self.namespace);
                let lease = call::create(client, &path, &lease).await?;
                observed.observe(&lease, Instant::now());
                Ok(true)
            }
            Decision::Update(lease) => {
                let lease = call::replace(client, &path, &lease).await?;
                observed.observe(&lease, Instant::now());
                Ok(true)
            }
        }
    }

    /// Releases the Lease, so that another candidate can acquire it immediately.
    async fn release(&self, client: &Client) -> Result<(), Error> {
        let path = resource().object(&self.namespace, &self.name);
        call::edit(client, &path, |lease| {
            if text(lease, "/spec/holderIdentity") != self.identity {
                return Ok(false);
            }
            record::give_up(lease, &micro_now());
            Ok(true)
        })
        .await?;
        Ok(())
    }
}

/// A candidate's gauge, which returns to 0 however its term ends.
struct Status(Gauge);

impl Drop for Status {
    fn drop(&mut self) {
        self.0.set(0.0);
    }
}

/// Waits for `stop`, and then for the timeout of a graceful shutdown.
async fn stopped(stop: &CancellationToken, timeout: Duration) {
    stop.cancelled().await;
    tokio::time::sleep(timeout).await;
}

fn resource() -> Resource {
    Resource {
        group: "coordination.k8s.io".to_owned(),
        ..Resource::core("leases", "Lease", true)
    }
}

/// The time in the form of Leases: microseconds, UTC.
fn micro_now() -> String {
    let now = jiff::Timestamp::now();
    now.strftime("%Y-%m-%dT%H:%M:%S%.6fZ").to_string()
}

fn integer(value: &Value, pointer: &str) -> i64 {
    value
        .pointer(pointer)
        .and_then(Value::as_i64)
        .unwrap_or_default()
}
