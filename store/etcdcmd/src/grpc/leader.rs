//! Leader loss detection, which ends streams that require a leader.
//!
//! The proxy keeps a require-leader watch open on a revision that is never reached. A member without a leader cancels
//! it. That member may be the only one that is cut off, so the leader counts as lost only if no other takes the watch.

use std::sync::Arc;
use std::time::{Duration, Instant};

use proto::etcdserverpb as pb;
use tokio::sync::watch;
use tokio_stream::StreamExt as _;

use super::caller::{Caller, no_leader};
use super::upstream::{Upstream, normalize};

/// The watched key, the same as in etcd's proxy.
const KEY: &[u8] = b"__lostleader";
/// A revision that is never reached.
const NEVER: i64 = i64::MAX - 2;
/// Delay between attempts; etcd makes ten a second.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// How long members may be leaderless before the leader counts as lost, so that an election does not. A member itself
/// waits three election timeouts before it ends an open watch.
const GRACE: Duration = Duration::from_secs(3);
/// How long the other members are tried after one has reported that it has no leader.
const CONFIRMATION: Duration = Duration::from_secs(1);

/// Tracks whether the cluster has a leader. A leader counts as lost until a member reports one.
pub(super) struct Leader {
    has_leader: watch::Receiver<bool>,
}

/// A subscription to leader loss.
pub(super) struct Lost(watch::Receiver<bool>);

impl Lost {
    /// Whether the leader is currently lost.
    pub(super) fn is_now(&self) -> bool {
        !*self.0.borrow()
    }

    /// Waits until the leader is lost.
    pub(super) async fn wait(mut self) {
        // A dropped sender does not mean that the leader is lost.
        if self.0.wait_for(|has_leader| !has_leader).await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

impl Leader {
    /// Starts the task that watches for leader loss.
    pub(super) fn new(upstream: Arc<Upstream>) -> Self {
        let (sender, has_leader) = watch::channel(false);
        tokio::spawn(async move {
            let mut lost_at = None;
            loop {
                let end = follow(&upstream, &sender).await;
                let now = Instant::now();
                lost_at = match end {
                    End::Lost => None,
                    End::NoLeader => Some(now + CONFIRMATION),
                    End::NotOpened => lost_at.or(Some(now + GRACE)),
                };
                if lost_at.is_some_and(|at| at <= now) {
                    sender.send_replace(false);
                }
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
        });
        Self { has_leader }
    }

    pub(super) fn lost(&self) -> Lost {
        Lost(self.has_leader.clone())
    }
}

/// Why a watch ended.
#[derive(Debug, PartialEq, Eq)]
enum End {
    /// A member has been leaderless for too long.
    NoLeader,
    /// No member accepted the watch: there is no leader or no reachable member.
    NotOpened,
    /// The connection to the member was lost.
    Lost,
}

/// Watches on one member until the watch ends.
async fn follow(upstream: &Upstream, has_leader: &watch::Sender<bool>) -> End {
    let create = pb::WatchCreateRequest {
        key: KEY.into(),
        start_revision: NEVER,
        ..Default::default()
    };
    let caller = Caller::default().with_leader();
    let opened = upstream.watch(&caller, create).await;
    let Ok(mut watching) = opened else {
        return End::NotOpened;
    };
    while let Some(response) = watching.responses.next().await {
        match response {
            // With authentication the watch is rejected, but its stream stays open while there is a leader.
            Ok(_) => {
                has_leader.send_replace(true);
            }
            Err(why) => {
                let is_reported = why.message() == no_leader().message();
                normalize(&watching.connection, why);
                return if is_reported {
                    End::NoLeader
                } else {
                    End::Lost
                };
            }
        }
    }
    End::Lost
}
