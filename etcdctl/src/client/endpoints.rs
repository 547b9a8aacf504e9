//! Endpoint selection: dials all endpoints concurrently, and probes whether a member can serve.
//!
//! The probe is a linearizable read, so it fails at a member that is hung, cut off from the quorum in either direction,
//! or unable to apply. A member is left only for one that passes the probe first: a cluster that is slow as a whole
//! causes no failover. As in etcd's client, the first endpoint decides whether TLS is used for all.

use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use dial::{Connection, Pings, Target};
use faults::Backoff;
use proto::etcdserverpb as pb;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tonic::Status;

use super::transport::Transport;
use super::{Client, method, status};

/// Initial and maximum backoff for dialling one endpoint.
const INITIAL_BACKOFF: Duration = Duration::from_millis(100);
const MAX_BACKOFF: Duration = Duration::from_secs(1);
/// The delay between probes of a member that failed one.
const REPROBE_DELAY: Duration = Duration::from_millis(100);
/// How long a preferred endpoint is tried alone.
const HEAD_START: Duration = Duration::from_millis(300);

/// Parses an endpoint; one that has only a port means this machine.
pub(super) fn target(endpoint: &str) -> Target {
    match Target::parse(endpoint) {
        Target::Tcp(address) if address.rfind(':') == Some(0) => {
            Target::Tcp(format!("localhost{address}"))
        }
        target => target,
    }
}

impl Client {
    /// Connects to whichever endpoint responds first.
    pub(super) async fn connect(&self, deadline: Option<Instant>) -> Result<Connection, Status> {
        let (sender, mut outcomes) = mpsc::channel(1);
        let mut dials = JoinSet::new();
        for target in self.targets() {
            let is_last = self.has_alternatives() && self.failed.as_ref() == Some(&target);
            let (client, sender) = (self.clone(), sender.clone());
            dials.spawn(async move {
                if is_last {
                    sleep(HEAD_START).await;
                }
                let mut backoff = Backoff::new(INITIAL_BACKOFF, MAX_BACKOFF);
                while sender.send(client.dial(&target).await).await.is_ok() {
                    sleep(backoff.next_delay()).await;
                }
            });
        }
        let mut failure = status::deadline();
        loop {
            let outcome = match deadline {
                Some(deadline) => timeout_at(deadline, outcomes.recv()).await.ok().flatten(),
                None => outcomes.recv().await,
            };
            match outcome {
                Some(Ok(connection)) => return Ok(connection),
                Some(Err(why)) => failure = status::never_connected(&why.to_string()),
                None => return Err(failure),
            }
        }
    }

    /// Waits until some member passes the probe. Returns a new connection to it, or `None` if `current` is fine.
    pub(super) async fn replacement(&self, current: &Connection) -> Option<Connection> {
        let mut probe = pin!(self.probe(current));
        let has_failed = match timeout(HEAD_START, &mut probe).await {
            Ok(true) => return None,
            Ok(false) => true,
            Err(_) => false,
        };
        // The current member is probed again on a new connection: the first probe may be queued behind a large response.
        let mut probes = JoinSet::new();
        for target in self.targets() {
            let is_preferred = has_failed || target == current.target;
            let client = self.clone();
            probes.spawn(async move {
                if !is_preferred {
                    sleep(HEAD_START).await;
                }
                client.when_serving(&target).await
            });
        }
        let serving = tokio::select! {
            biased;
            true = async { !has_failed && probe.await } => return None,
            serving = probes.join_next() => serving?.ok()?,
        };
        (has_failed || serving.target != current.target).then_some(serving)
    }

    /// Whether there is another endpoint to fail over to.
    pub(super) fn has_alternatives(&self) -> bool {
        self.globals.endpoints.len() > 1
    }

    fn targets(&self) -> impl Iterator<Item = Target> {
        self.globals.endpoints.iter().map(|text| target(text))
    }

    async fn dial(&self, target: &Target) -> Result<Connection, dial::Error> {
        let pings = Pings {
            interval: self.globals.keepalive_time,
            timeout: self.globals.keepalive_timeout,
        };
        Connection::open(target, self.globals.tls.as_ref(), pings).await
    }

    async fn when_serving(&self, target: &Target) -> Connection {
        let mut backoff = REPROBE_DELAY;
        loop {
            if let Ok(connection) = self.dial(target).await
                && self.probe(&connection).await
            {
                return connection;
            }
            sleep(backoff).await;
            backoff = (backoff + REPROBE_DELAY).min(MAX_BACKOFF);
        }
    }

    /// A rejection for lack of credentials passes: members check them after they have reached the quorum.
    async fn probe(&self, connection: &Connection) -> bool {
        let mut transport = Transport::new(self, connection);
        transport.requires_leader = true;
        let request = pb::RangeRequest {
            key: Bytes::from_static(b"health"),
            count_only: true,
            ..Default::default()
        };
        match transport.unary(&method::RANGE, request).await {
            Ok(_) => true,
            Err(why) => !status::is_transient(&why) && why.message() != status::LEARNER,
        }
    }
}
