//! Checks the server's state after a restart against what it acknowledged.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use anyhow::{Context as _, anyhow, bail, ensure};

use super::load::Traces;
use super::model::{Change, History, Model, changes};
use super::record::{Mutation, Outcome, Record, Sample};
use crate::client::Client;

/// A round's counts, for the final report.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct Stats {
    pub(crate) revisions: i64,
    pub(crate) acknowledged: usize,
    pub(crate) in_doubt: usize,
    /// In-doubt changes that turned out to be applied.
    pub(crate) applied: usize,
    /// Samples of hashes that could be compared.
    pub(crate) hashes: usize,
}

/// Checks the server against the model and a round's traces, and brings the model up to date.
///
/// # Errors
/// An acknowledged change is missing, or an unrequested one is present.
pub(crate) async fn check(
    client: &mut Client,
    model: &mut Model,
    traces: Traces,
) -> anyhow::Result<Stats> {
    let describe = |status: tonic::Status| anyhow!("after the restart: {status}");
    let (revision, pairs) = client.all().await.map_err(describe)?;
    let (compacted, events) = client.history(revision).await.map_err(describe)?;
    let found = changes(&events)?;
    check_compaction(model, compacted, &traces.records)?;
    same(&model.history, &found, compacted, "checked before")?;
    let observed = changes(&traces.observed)?;
    same(&observed, &found, compacted, "observed by a watch")?;

    let mut expected = Expected::new(&traces.records)?;
    let mut stats = Stats {
        revisions: revision - model.revision,
        acknowledged: expected.acknowledged,
        in_doubt: traces
            .records
            .iter()
            .filter(|record| record.outcome == Outcome::InDoubt)
            .count(),
        ..Stats::default()
    };
    for at in model.revision + 1..=revision {
        let source = if at > compacted { &found } else { &observed };
        let changes = source.get(&at).ok_or_else(|| {
            anyhow!("revision {at} is missing; compacted {compacted}, now {revision}")
        })?;
        expected.take(at, changes, model)?;
        model.apply(at, changes)?;
    }
    stats.applied = expected.applied;
    if let Some((at, record)) = expected.acknowledged_at.pop_first() {
        bail!("acknowledged at {at}, and gone (now {revision}): {record:?}");
    }
    model.compact(compacted);
    model.check_pairs(&pairs)?;
    let leases = client.leases().await.map_err(describe)?;
    check_leases(model, &leases, &traces.records)?;
    stats.hashes = check_hashes(client, compacted, &traces.samples).await?;
    Ok(stats)
}

/// Checks that every known revision above the compact revision is unchanged.
fn same(known: &History, found: &History, compacted: i64, how: &str) -> anyhow::Result<()> {
    for (at, changes) in known.range(compacted + 1..) {
        match found.get(at) {
            Some(again) if again == changes => {}
            other => {
                bail!("revision {at}, {how} as {changes:?}, is now {other:?}");
            }
        }
    }
    Ok(())
}

fn check_compaction(model: &Model, found: i64, records: &[Record]) -> anyhow::Result<()> {
    let mut least = model.compacted;
    let mut most = model.compacted;
    for record in records {
        if let Mutation::Compact(revision) = record.wanted {
            most = most.max(revision);
            if record.outcome != Outcome::InDoubt {
                least = least.max(revision);
            }
        }
    }
    ensure!(
        (least..=most).contains(&found),
        "compacted at {found}, which must be from {least} to {most}"
    );
    Ok(())
}

/// The requests that the new revisions must come from.
struct Expected<'a> {
    acknowledged_at: BTreeMap<i64, &'a Record>,
    in_doubt: VecDeque<&'a Record>,
    acknowledged: usize,
    applied: usize,
}

impl<'a> Expected<'a> {
    fn new(records: &'a [Record]) -> anyhow::Result<Self> {
        let mut expected = Expected {
            acknowledged_at: BTreeMap::new(),
            in_doubt: VecDeque::new(),
            acknowledged: 0,
            applied: 0,
        };
        for record in records {
            match record.outcome {
                Outcome::Done(_) => expected.acknowledged += 1,
                Outcome::InDoubt => {}
            }
            match (&record.wanted, record.outcome) {
                (Mutation::Write { .. }, Outcome::Done(at)) => {
                    if let Some(other) = expected.acknowledged_at.insert(at, record) {
                        bail!("revision {at} was given to {other:?} and {record:?}");
                    }
                }
                (Mutation::Write { .. } | Mutation::Revoke(_), _) => {
                    expected.in_doubt.push_back(record)
                }
                (Mutation::Grant(_) | Mutation::Compact(_), _) => {}
            }
        }
        Ok(expected)
    }

    /// Finds the request that produced a revision; each produces at most one.
    fn take(&mut self, at: i64, changes: &[Change], model: &Model) -> anyhow::Result<()> {
        if let Some(record) = self.acknowledged_at.remove(&at) {
            let wanted = expected_changes(record, model);
            return match wanted == changes {
                true => Ok(()),
                false => bail!("revision {at} must be {wanted:?}, but is {changes:?}"),
            };
        }
        let makes = |record: &&Record| expected_changes(record, model) == changes;
        let Some(index) = self.in_doubt.iter().position(makes) else {
            bail!("no request matches revision {at}: {changes:?}");
        };
        let record = self
            .in_doubt
            .remove(index)
            .context("the index was just found")?;
        match record.outcome {
            // A revocation's revision is only known to be at least this.
            Outcome::Done(reported) if reported != at => {
                bail!("a lease was revoked at {at}, but the response had {reported}")
            }
            Outcome::Done(_) => Ok(()),
            Outcome::InDoubt => {
                self.applied += 1;
                Ok(())
            }
        }
    }
}

/// The changes that a request makes to the model's state.
fn expected_changes(record: &Record, model: &Model) -> Vec<Change> {
    let deleted = |key: &String| Change {
        key: key.clone(),
        put: None,
    };
    match &record.wanted {
        Mutation::Write { op, puts, deletes } => {
            let puts = puts.iter().map(|key| Change {
                key: key.clone(),
                put: Some(*op),
            });
            let there = deletes.iter().filter(|key| model.pairs.contains_key(*key));
            puts.chain(there.map(deleted)).collect()
        }
        Mutation::Revoke(id) => model.keys_of(*id).map(deleted).collect(),
        Mutation::Grant(_) | Mutation::Compact(_) => Vec::new(),
    }
}

fn check_leases(model: &mut Model, found: &[i64], records: &[Record]) -> anyhow::Result<()> {
    let found: BTreeSet<i64> = found.iter().copied().collect();
    let mut must = model.leases.clone();
    let mut may = BTreeSet::new();
    for record in records {
        match (&record.wanted, record.outcome) {
            (Mutation::Grant(id), Outcome::Done(_)) => {
                must.insert(*id);
            }
            (Mutation::Grant(id), Outcome::InDoubt) => {
                may.insert(*id);
            }
            (Mutation::Revoke(id), outcome) => {
                must.remove(id);
                if outcome == Outcome::InDoubt {
                    may.insert(*id);
                }
            }
            (Mutation::Write { .. } | Mutation::Compact(_), _) => {}
        }
    }
    if let Some(lost) = must.difference(&found).next() {
        let known = model.leases.contains(lost);
        let requests: Vec<_> = records
            .iter()
            .filter(
                |r| matches!(&r.wanted, Mutation::Grant(id) | Mutation::Revoke(id) if id == lost),
            )
            .collect();
        bail!(
            "lease {lost} is gone; before the round: {known}; in it: {requests:?}; all {must:?} {found:?}"
        );
    }
    if let Some(unexpected) = found
        .iter()
        .find(|id| !must.contains(id) && !may.contains(id))
    {
        bail!("lease {unexpected} was revoked or never granted");
    }
    if let Some(pair) = model
        .pairs
        .values()
        .find(|pair| pair.op.lease != 0 && !found.contains(&pair.op.lease))
    {
        bail!("a key outlives its lease: {pair:?}");
    }
    model.leases = found;
    Ok(())
}

/// Rechecks the hashes sampled before the kill, where their history is still available.
async fn check_hashes(
    client: &mut Client,
    compacted: i64,
    samples: &[Sample],
) -> anyhow::Result<usize> {
    let mut compared = 0;
    for sample in samples
        .iter()
        .filter(|sample| sample.compacted.max(0) == compacted)
    {
        let again = client.hash(sample.revision).await?;
        let (_, now_compacted, hash) = again;
        ensure!(
            (now_compacted, hash) == (sample.compacted, sample.hash),
            "the hash was {sample:?}, now it is {again:?}"
        );
        compared += 1;
    }
    Ok(compared)
}
