//! Corruption detection: decides from the members' KV hashes which of them have diverged, as etcd does
//! (server/etcdserver/corrupt.go). There is no I/O here.
//!
//! - [`initial`]: a starting member compares itself with all peers.
//! - [`periodic`]: the leader compares its peers with itself.
//! - [`compaction`]: the leader compares all members' compaction hashes, and the majority wins.

use std::collections::BTreeMap;

use crate::mvcc::HashKv;

/// A peer's HashKV response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PeerHash {
    /// The peer's revision when it responded.
    pub(crate) revision: i64,
    /// The peer's hash at the requested revision.
    pub(crate) hash: u32,
    /// The compact revision that the hash was computed with.
    pub(crate) compact_revision: i64,
}

/// A peer and its response, if any.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Peer {
    /// The peer's member ID.
    pub id: u64,
    /// `None` if the peer is unreachable, or the revision is compacted or in its future.
    pub answer: Option<PeerHash>,
}

/// The initial check: returns the peers whose hash differs from the starting member's. Hashes with different compact
/// revisions are not comparable.
pub(crate) fn initial(own: &HashKv, peers: &[Peer]) -> Vec<(u64, PeerHash)> {
    let responses = peers
        .iter()
        .filter_map(|peer| Some((peer.id, peer.answer?)));
    responses
        .filter(|(_, answer)| {
            answer.hash != own.hash && answer.compact_revision == own.compact_revision
        })
        .collect()
}

/// Why a member counts as corrupt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// The leader's own hash changed when it was recomputed.
    Unsteady,
    /// The other member is ahead of the leader.
    Ahead,
    /// Its compact revision is ahead of the leader's.
    CompactedAhead,
    /// Its hash differs.
    Differs,
}

/// The leader's periodic check. Takes its own hash of the newest revision from before it queried the peers, their
/// responses, and its hash after it has applied everything that they may have seen.
pub(crate) fn periodic(
    own: u64,
    before: &HashKv,
    after: &HashKv,
    peers: &[Peer],
) -> Vec<(u64, Fault)> {
    let mut found = Vec::new();
    let is_same_data = after.hash_revision == before.hash_revision
        && after.compact_revision == before.compact_revision;
    if is_same_data && after.hash != before.hash {
        found.push((own, Fault::Unsteady));
    }
    for peer in peers {
        let Some(answer) = peer.answer else { continue };
        if answer.revision > after.hash_revision {
            found.push((peer.id, Fault::Ahead));
        }
        if answer.compact_revision > after.compact_revision {
            found.push((peer.id, Fault::CompactedAhead));
        }
        if answer.compact_revision == before.compact_revision && answer.hash != before.hash {
            found.push((peer.id, Fault::Differs));
        }
    }
    found
}

/// The result of comparing the hashes of one compaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// All members' hashes match.
    Agreed,
    /// All comparable hashes match.
    Incomplete {
        /// How many others were compared.
        checked: usize,
    },
    /// At least one member's hash differs.
    Corrupt {
        /// The members that differ from the majority; just 0, meaning the whole cluster, if there is no majority.
        members: Vec<u64>,
        /// The members by hash, excluding the majority.
        hashes: BTreeMap<u32, Vec<u64>>,
    },
}

/// Compares the leader's hash of a compaction with those of all peers.
pub(crate) fn compaction(own: u64, hash: &HashKv, peers: &[Peer]) -> Verdict {
    let mut hashes = BTreeMap::from([(hash.hash, vec![own])]);
    let mut checked = 0;
    for peer in peers {
        if let Some(answer) = comparable(hash, peer) {
            checked += 1;
            hashes.entry(answer.hash).or_default().push(peer.id);
        }
    }
    if hashes.len() == 1 {
        return match checked == peers.len() {
            true => Verdict::Agreed,
            false => Verdict::Incomplete { checked },
        };
    }
    let quorum = peers.len().div_ceil(2) + 1;
    let majority = hashes
        .iter()
        .find(|(_, members)| members.len() >= quorum)
        .map(|(hash, _)| *hash);
    let members = match majority {
        Some(majority) => {
            hashes.remove(&majority);
            hashes.values().flatten().copied().collect()
        }
        None => vec![0],
    };
    Verdict::Corrupt { members, hashes }
}

/// Returns a peer's response if it covers the same data.
pub(crate) fn comparable(hash: &HashKv, peer: &Peer) -> Option<PeerHash> {
    peer.answer
        .filter(|answer| answer.compact_revision == hash.compact_revision)
}

/// The hashes that were not found equal on all members yet, the newest first.
pub(crate) fn unchecked(mut hashes: Vec<HashKv>, checked: i64) -> Vec<HashKv> {
    hashes.retain(|hash| hash.hash_revision > checked);
    hashes.sort_unstable_by_key(|hash| std::cmp::Reverse(hash.hash_revision));
    hashes
}

#[cfg(test)]
mod tests;
