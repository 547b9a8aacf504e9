//! Renews the leases of an etcd target.
//!
//! While it is closed, etcd fails to revoke a lease with keys, but its clock runs. An overdue lease cannot be renewed,
//! and would end as soon as the target opens. Only a new leader resets its deadline.

use std::collections::HashMap;
use std::convert::Infallible;
use std::time::Duration;

use proto::etcdserverpb as pb;
use tokio::time::{Instant, sleep, timeout};

use super::cluster::Cluster;
use super::error::{Error, Result};
use super::leases;
use super::target::Target;
use crate::client::method;

const INTERVAL: Duration = Duration::from_millis(300);
/// How long a renewal may take before its lease is suspected of being overdue. It doubles while that proves wrong.
const PATIENCE: Duration = Duration::from_secs(1);

/// Renews each lease after a third of its TTL, for ever.
pub(super) async fn continuously(mut target: Target) -> Result<Infallible> {
    let mut due: HashMap<i64, Instant> = HashMap::new();
    loop {
        let ids = leases::list(&mut target.any).await?;
        let now = Instant::now();
        due.retain(|id, at| ids.contains(id) && *at > now);
        let ids: Vec<i64> = ids.into_iter().filter(|id| !due.contains_key(id)).collect();
        for (id, ttl) in ids.iter().zip(renew(&mut target, &ids).await?) {
            due.insert(*id, now + Duration::from_secs(ttl.unsigned_abs()) / 3);
        }
        sleep(INTERVAL).await;
    }
}

/// Gives each lease its full TTL.
pub(super) async fn all(target: &mut Target) -> Result<()> {
    let ids = Vec::from_iter(leases::list(&mut target.any).await?);
    renew(target, &ids).await.map(drop)
}

/// Returns the TTLs.
async fn renew(target: &mut Target, ids: &[i64]) -> Result<Vec<i64>> {
    loop {
        match target.any.each(ids.iter().copied(), renew_one).await {
            Err(Error::Overdue(_)) if target.change_leader().await? => {}
            outcome => return outcome,
        }
    }
}

/// Each renewal has its own stream, because an overdue lease blocks the ones behind it.
async fn renew_one(mut target: Cluster, id: i64) -> Result<i64> {
    let mut patience = PATIENCE;
    loop {
        let renewal = target.call(&method::LEASE_KEEP_ALIVE, pb::LeaseKeepAliveRequest { id });
        if let Ok(reply) = timeout(patience, renewal).await {
            return Ok(reply?.ttl);
        }
        if leases::look_up(&mut target, id, false)
            .await?
            .is_some_and(|lease| lease.ttl < 0)
        {
            return Err(Error::Overdue(id));
        }
        patience *= 2;
    }
}
