//! Compares every member of the target with the source.
//!
//! HashKV covers the history too, and is equal in all versions if both sides have the same compact revision. The
//! exceptions are a hash at the compact revision itself, a compacted store without keys, and a bumped revision. There,
//! and for a target that has compacted by itself, the keys are read and hashed here.

use std::time::Duration;

use bytes::Bytes;
use futures::future::try_join_all;
use prost::Message as _;
use proto::etcdserverpb as pb;
use sha2::{Digest as _, Sha256};

use super::cluster::{Cluster, ZERO, successor};
use super::error::{COMPACTED, Error, Result, unless};
use super::replay::Replay;
use super::state::Seed;
use super::target::Target;
use crate::client::method;

/// A hash reads the whole store.
const HASH_TIMEOUT: Duration = Duration::from_secs(30 * 60);
const PAGE_KEYS: i64 = 1_000;

/// Verifies the revision that the replay has reached, and returns its hash; `None` if a compaction came in between.
pub(super) async fn verify(
    replay: &mut Replay,
    target: &mut Target,
    seed: &Seed,
) -> Result<Option<String>> {
    Ok(unless(COMPACTED, compare(replay, target, seed).await)?.flatten())
}

async fn compare(replay: &mut Replay, target: &mut Target, seed: &Seed) -> Result<Option<String>> {
    let revision = replay.applied;
    let oldest = replay.compact().await?;
    let source = &mut replay.source;
    let by_keys = seed.is_bumped
        || oldest >= revision
        || target.any.oldest_revision(oldest).await? != oldest
        || oldest > 1 && page(source, revision, ZERO, 1).await?.kvs.is_empty();
    let members = target
        .members
        .iter_mut()
        .map(|(_, member)| hash(member, revision, by_keys));
    let (wanted, found) = tokio::try_join!(hash(source, revision, by_keys), try_join_all(members))?;
    if replay.compact().await? != oldest
        || !by_keys && target.any.oldest_revision(oldest).await? != oldest
    {
        return Ok(None);
    }
    for ((member, _), found) in target.members.iter().zip(found) {
        if found != wanted {
            return Err(Error::Hash {
                revision,
                member: member.clone(),
                wanted,
                found,
            });
        }
    }
    replay.is_in_doubt = false;
    Ok(Some(wanted))
}

async fn hash(cluster: &mut Cluster, revision: i64, by_keys: bool) -> Result<String> {
    if by_keys {
        return hash_keys(cluster, revision).await;
    }
    // A member hashes what it has applied.
    cluster.header().await?;
    // A member of etcd applies nothing while it hashes. A call that moved on from it would stall the others too.
    let reply = cluster
        .call_once(
            &method::HASH_KV_ONCE,
            pb::HashKvRequest { revision },
            HASH_TIMEOUT,
        )
        .await?;
    Ok(reply.hash.to_string())
}

async fn hash_keys(cluster: &mut Cluster, revision: i64) -> Result<String> {
    let mut hash = Sha256::new();
    let mut from = ZERO;
    loop {
        let page = page(cluster, revision, from, PAGE_KEYS).await?;
        for pair in &page.kvs {
            hash.update(pair.encode_length_delimited_to_vec());
        }
        match page.kvs.last() {
            Some(last) if page.more => from = successor(&last.key),
            _ => return Ok(format!("{:x}", hash.finalize())),
        }
    }
}

async fn page(
    cluster: &mut Cluster,
    revision: i64,
    key: Bytes,
    limit: i64,
) -> Result<pb::RangeResponse> {
    let request = pb::RangeRequest {
        key,
        range_end: ZERO,
        revision,
        limit,
        ..Default::default()
    };
    cluster.call(&method::RANGE, request).await
}
