//! Runs a request at the leader, locally or forwarded, and moves it to the next leader as soon as there is one.

use std::time::Duration;

use tokio::time::timeout;
use tonic::{Code, Status};

use super::{Member, status};

/// The delay before a leader that was not reached is tried again.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

impl Member {
    /// Runs `local` if this member leads and `remote` with the leader's ID otherwise, until one has an outcome or the
    /// request times out. An attempt is canceled when another leader is elected, so it must be safe to repeat.
    pub(super) async fn on_leader<T, Local, Remote>(
        &self,
        local: impl Fn() -> Local,
        remote: impl Fn(u64) -> Remote,
    ) -> Result<T, Status>
    where
        Local: Future<Output = Result<T, Status>>,
        Remote: Future<Output = Result<T, Status>>,
    {
        let link = self.raft.link();
        let attempt = async || match link.leader() {
            0 => Err(status::no_leader()),
            own if own == self.identity.member_id => local().await,
            other => remote(other).await.map_err(classify_remote),
        };
        let attempts = async {
            let mut leader_term = link.leader_term();
            loop {
                tokio::select! {
                    biased;
                    outcome = attempt() => match outcome {
                        Err(error) if is_retriable(&error) => {}
                        outcome => return outcome,
                    },
                    _ = leader_term.changed() => continue,
                }
                let _ = timeout(RETRY_INTERVAL, leader_term.changed()).await;
            }
        };
        let outcome = timeout(self.limits.request_timeout, attempts).await;
        outcome.unwrap_or_else(|_| Err(status::timeout()))
    }
}

/// Whether there is no leader, it was not reached, or it leads no longer.
fn is_retriable(error: &Status) -> bool {
    let is = |other: Status| error.message() == other.message();
    match error.code() {
        Code::Unavailable => {
            !(is(status::timeout()) || is(status::stopped()) || is(status::unhealthy()))
        }
        _ => is(status::not_leader()),
    }
}

/// A broken connection or a stopping leader means only that another member will lead soon. Clients would take either
/// for the outcome of their request.
fn classify_remote(error: Status) -> Status {
    let is_stopping = error.message() == status::stopped().message();
    let is_from_leader = error.message().starts_with("etcdserver: ");
    match is_from_leader && !is_stopping {
        true => error,
        false => status::not_leader(),
    }
}
