use proto::etcdserverpb::compare::{CompareResult, TargetUnion};
use rand::rngs::StdRng;
use rand::seq::index::sample;
use rand::{Rng as _, SeedableRng as _};

use super::*;
use crate::migration::changes::Change;

type Keys = HashMap<Bytes, KeyValue>;

/// Changes one or two of a few keys.
fn change(keys: &mut Keys, number: i64, random: &mut StdRng) -> Revision {
    let count = random.random_range(1..=2);
    let changes = sample(random, 6, count).into_iter().map(|key| {
        let key = Bytes::from(format!("k{key}"));
        let old = keys.remove(&key);
        let is_put = old.is_none() || random.random_bool(0.4);
        let mut pair = KeyValue {
            key: key.clone(),
            mod_revision: number,
            ..Default::default()
        };
        if is_put {
            pair.create_revision = old.as_ref().map_or(number, |old| old.create_revision);
            pair.version = old.map_or(1, |old| old.version + 1);
            keys.insert(key, pair.clone());
        }
        Change { is_put, pair }
    });
    Revision {
        number,
        changes: changes.collect(),
    }
}

fn hold(conditions: &[pb::Compare], keys: &Keys) -> bool {
    conditions.iter().all(|condition| {
        assert_eq!(condition.result(), CompareResult::Equal);
        let pair = keys.get(&condition.key).cloned().unwrap_or_default();
        match condition.target_union {
            Some(TargetUnion::Version(version)) => pair.version == version,
            Some(TargetUnion::ModRevision(revision)) => pair.mod_revision == revision,
            _ => panic!("{condition:?}"),
        }
    })
}

#[test]
fn conditions_hold_after_their_revision_and_never_before() {
    let mut random = StdRng::seed_from_u64(1);
    let mut states = vec![Keys::new()];
    let mut revisions = Vec::new();
    for number in 1..=400 {
        let mut keys = states.last().unwrap().clone();
        revisions.push(change(&mut keys, number, &mut random));
        states.push(keys);
    }
    let mut deletions = 0;
    let mut chained_deletions = 0;
    for known in 0..revisions.len() {
        let mut chain = Chain::default();
        for revision in revisions[known..].iter().take(20) {
            let only_deletes = revision.changes.iter().all(|change| !change.is_put);
            deletions += usize::from(only_deletes);
            let Some(conditions) = chain.push(revision) else {
                assert!(only_deletes);
                continue;
            };
            chained_deletions += usize::from(only_deletes);
            let at = revision.number as usize;
            assert!(hold(&conditions, &states[at]));
            let earlier = &states[known..at];
            assert!(!earlier.iter().any(|keys| hold(&conditions, keys)));
        }
    }
    assert!(chained_deletions * 2 > deletions);
}
