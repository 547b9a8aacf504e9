//! Copies leases. No watch reports them, so one is granted shortly before a replayed key needs it, and the rest at the switch.

use std::collections::{HashMap, HashSet};

use proto::etcdserverpb as pb;

use super::cluster::Cluster;
use super::error::{Error, LEASE_EXISTS, LEASE_NOT_FOUND, Result, unless};
use crate::client::method;

/// The TTL for a lease that has already ended at the source. Later revisions delete its keys.
const ENDED_TTL: i64 = 3_600;

type Found = HashMap<i64, pb::LeaseTimeToLiveResponse>;

pub(super) struct Leases {
    /// Whether the target stops the clocks of leases, and takes a repeated grant as the remaining TTL.
    pub(super) is_suspended: bool,
    /// The target's minimum TTL.
    ttl_min: i64,
    /// A cache of the TTLs with which the target has granted its leases.
    granted: HashMap<i64, i64>,
}

impl Leases {
    /// Finds out with scratch leases what the target supports.
    pub(super) async fn probe(target: &mut Cluster) -> Result<Self> {
        let short = grant(target, 0, 1).await?;
        let long = grant(target, 0, ENDED_TTL).await?;
        let repeated = unless(LEASE_EXISTS, grant(target, long.id, ENDED_TTL).await)?;
        revoke(target, short.id).await?;
        revoke(target, long.id).await?;
        Ok(Self {
            is_suspended: repeated.is_some(),
            ttl_min: short.ttl,
            granted: HashMap::new(),
        })
    }

    /// The ID and TTL of each lease, after [`Leases::copy`].
    pub(super) fn copied(&self) -> Vec<(i64, i64)> {
        self.granted.iter().map(|(id, ttl)| (*id, *ttl)).collect()
    }

    /// Whether the target is known to have this lease.
    pub(super) fn has(&self, id: i64) -> bool {
        self.granted.contains_key(&id)
    }

    /// Drops the cache, after the target has missed a lease.
    pub(super) fn forget(&mut self) {
        self.granted.clear();
    }

    /// Grants these leases at the target. Returns those IDs that were granted anew at the source with another
    /// TTL, while keys of its earlier life are still at the target.
    pub(super) async fn provide(
        &mut self,
        source: &mut Cluster,
        target: &Cluster,
        ids: &HashSet<i64>,
    ) -> Result<Vec<i64>> {
        loop {
            let found = look_up_all(source, ids).await?;
            let is_unknown = |id: &&i64| !found.contains_key(id) && !self.granted.contains_key(id);
            let ended: HashSet<i64> = ids.iter().filter(is_unknown).copied().collect();
            // An older etcd's leader may deny a lease that only a follower has applied so far.
            if !ended.is_empty() && !list(source).await?.is_disjoint(&ended) {
                continue;
            }
            let ended = ended.iter().map(|id| (*id, ENDED_TTL));
            let wanted = found.values().map(|lease| (lease.id, lease.granted_ttl));
            let mut differing = self.grant_all(target, wanted.chain(ended)).await?;
            differing.retain(|id| found.contains_key(id));
            return Ok(differing);
        }
    }

    /// Revokes the target's leases that have ended at the source and have no keys, and returns the source's leases.
    pub(super) async fn prune(
        &mut self,
        source: &mut Cluster,
        target: &mut Cluster,
    ) -> Result<HashSet<i64>> {
        let (wanted, present) = tokio::try_join!(list(source), list(target))?;
        self.granted
            .retain(|id, _| wanted.contains(id) && present.contains(id));
        let revoke_if_unused =
            async |mut target: Cluster, id: &i64| match look_up(&mut target, *id, true).await? {
                Some(lease) if lease.keys.is_empty() => revoke(&mut target, *id).await,
                _ => Ok(()),
            };
        target
            .each(present.difference(&wanted), revoke_if_unused)
            .await?;
        Ok(wanted)
    }

    /// Makes the target's leases equal to those of the fenced source.
    pub(super) async fn copy(&mut self, source: &mut Cluster, target: &mut Cluster) -> Result<()> {
        let ids = self.prune(source, target).await?;
        let found = look_up_all(source, &ids).await?;
        let wanted = found.values().map(|lease| (lease.id, lease.granted_ttl));
        if let Some(id) = self.grant_all(target, wanted).await?.pop() {
            return Err(Error::Lease(id));
        }
        self.copy_remaining(target, &found).await?;
        match list(target).await?.symmetric_difference(&ids).next() {
            Some(id) => Err(Error::Lease(*id)),
            None => Ok(()),
        }
    }

    /// Does the work of [`Leases::copy`] for leases that the target has already, to see how long it takes.
    pub(super) async fn rehearse(
        &self,
        source: &Cluster,
        target: &Cluster,
        ids: &HashSet<i64>,
    ) -> Result<()> {
        let mut found = look_up_all(source, ids).await?;
        found.retain(|id, _| self.has(*id));
        self.copy_remaining(target, &found).await
    }

    async fn copy_remaining(&self, target: &Cluster, found: &Found) -> Result<()> {
        let leases = found.values().filter(|_| self.is_suspended);
        // The source rounds down, and a lease must not end early.
        let left = leases.map(|lease| (lease.id, lease.ttl.max(0) + 1));
        let work = async |mut target: Cluster, (id, ttl)| grant(&mut target, id, ttl).await;
        target.each(left, work).await.map(drop)
    }

    /// Grants leases by ID and TTL. Returns those that keep another TTL.
    async fn grant_all(
        &mut self,
        target: &Cluster,
        wanted: impl Iterator<Item = (i64, i64)>,
    ) -> Result<Vec<i64>> {
        // A target raises a short TTL to its minimum, except that Pintle keeps those of the seed.
        let ttl_min = self.ttl_min;
        let fits = |ttl: i64, granted: i64| granted == ttl || granted == ttl.max(ttl_min);
        let is_granted = |id, ttl| self.granted.get(&id).is_some_and(|it| fits(ttl, *it));
        let missing = wanted.filter(|(id, ttl)| !is_granted(*id, *ttl));
        let work = async |mut target: Cluster, (id, ttl): (i64, i64)| {
            Ok((id, ttl, regrant(&mut target, id, ttl.max(ttl_min)).await?))
        };
        let outcomes = target.each(missing, work).await?;
        self.granted
            .extend(outcomes.iter().map(|(id, _, granted)| (*id, *granted)));
        let differing = outcomes
            .iter()
            .filter(|(_, ttl, granted)| !fits(*ttl, *granted));
        Ok(differing.map(|(id, ..)| *id).collect())
    }
}

/// Grants again those of the `copied` leases that have expired without keys.
pub(super) async fn restore(
    target: &mut Cluster,
    copied: &[(i64, i64)],
    last_revision: i64,
) -> Result<()> {
    let present = list(target).await?;
    // A later revision may have deleted a lease's keys, and then its holder must see it end.
    if target.header().await?.revision != last_revision {
        return Ok(());
    }
    let missing = copied
        .iter()
        .copied()
        .filter(|(id, _)| !present.contains(id));
    let work =
        async |mut target: Cluster, (id, ttl): (i64, i64)| regrant(&mut target, id, ttl).await;
    target.each(missing, work).await.map(drop)
}

/// All leases. A member lists its own table, so it must be the one that has just served a linearizable read.
pub(super) async fn list(cluster: &mut Cluster) -> Result<HashSet<i64>> {
    loop {
        let current = cluster.header().await?.member_id;
        let reply = cluster
            .call(&method::LEASE_LEASES, pb::LeaseLeasesRequest {})
            .await?;
        if reply
            .header
            .is_some_and(|header| header.member_id == current)
        {
            return Ok(reply.leases.iter().map(|lease| lease.id).collect());
        }
    }
}

/// Describes a lease, if it exists. The remaining TTL does not tell, since that of an overdue lease can be -1 too.
pub(super) async fn look_up(
    cluster: &mut Cluster,
    id: i64,
    keys: bool,
) -> Result<Option<pb::LeaseTimeToLiveResponse>> {
    let request = pb::LeaseTimeToLiveRequest { id, keys };
    let reply = unless(
        LEASE_NOT_FOUND,
        cluster.call(&method::LEASE_TIME_TO_LIVE, request).await,
    )?;
    Ok(reply.filter(|lease| lease.granted_ttl > 0))
}

pub(super) async fn revoke(target: &mut Cluster, id: i64) -> Result<()> {
    let revoked = target
        .call(&method::LEASE_REVOKE, pb::LeaseRevokeRequest { id })
        .await;
    unless(LEASE_NOT_FOUND, revoked).map(drop)
}

async fn look_up_all(source: &Cluster, ids: &HashSet<i64>) -> Result<Found> {
    let found = source
        .each(ids, async |mut source, id| {
            look_up(&mut source, *id, false).await
        })
        .await?;
    Ok(found
        .into_iter()
        .flatten()
        .map(|lease| (lease.id, lease))
        .collect())
}

/// Makes the target have this lease, and returns its TTL there, which cannot change while the lease has keys.
async fn regrant(target: &mut Cluster, id: i64, ttl: i64) -> Result<i64> {
    loop {
        if let Some(lease) = look_up(target, id, true).await? {
            if lease.granted_ttl == ttl || !lease.keys.is_empty() {
                return Ok(lease.granted_ttl);
            }
            revoke(target, id).await?;
        }
        if let Some(lease) = unless(LEASE_EXISTS, grant(target, id, ttl).await)? {
            return Ok(lease.ttl);
        }
    }
}

async fn grant(target: &mut Cluster, id: i64, ttl: i64) -> Result<pb::LeaseGrantResponse> {
    target
        .call(&method::LEASE_GRANT, pb::LeaseGrantRequest { id, ttl })
        .await
}
