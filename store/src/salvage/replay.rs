//! Replays what is left of the WAL, and tracks which keys may differ from those that the member had.
//!
//! After a write of unknown keys, every key is in doubt until it is overwritten unconditionally. And once the state
//! may differ in anything but values, so may the outcome of every conditional command.

use std::collections::BTreeSet;

use bytes::Bytes;
use proto::etcdserverpb::compare::CompareTarget;
use proto::mvccpb::KeyValue;

use super::commands::{Operations, patch};
use super::{Error, Gap, Report};
use crate::apply::{Effect, Effects, State, machine};
use crate::command::{Auth, AuthChange, Command};
use crate::mvcc::RangeQuery;
use crate::mvcc::salvage::Imported;
use crate::raft::{Committed, Kind};
use crate::wal::salvage::Remains;

/// The TTL in seconds of a lease whose grant is lost.
pub(super) const REPLACEMENT_TTL: i64 = 3600;

pub(super) struct Replay {
    pub(super) state: State,
    pub(super) report: Report,
    pub(super) placeholder: Bytes,
    pub(super) has_placeholders: bool,
    /// Keys that were last written up to this revision are in doubt.
    pub(super) doubted_revision: i64,
    /// Keys that a command with a doubtful outcome may have written.
    pub(super) doubted_keys: BTreeSet<Bytes>,
    /// The highest revision that the known entries can have reached.
    pub(super) revision_max: i64,
    pub(super) has_diverged: bool,
    /// Whether a lost write may have enabled authentication.
    pub(super) may_have_auth: bool,
    /// Whether a user has logged in or written since authentication was last disabled.
    pub(super) has_callers: bool,
}

impl Replay {
    pub(super) fn new(state: State, placeholder: Bytes, imported: &Imported) -> Self {
        let holes = imported
            .holes
            .iter()
            .map(|&(first, last)| Gap::Revisions(first, last));
        Self {
            report: Report {
                gaps: holes.collect(),
                ..Report::default()
            },
            placeholder,
            has_placeholders: imported.lost_values > 0,
            doubted_revision: imported.holes.last().map_or(0, |&(_, last)| last),
            doubted_keys: BTreeSet::new(),
            revision_max: state.store.revision(),
            has_diverged: !imported.holes.is_empty(),
            may_have_auth: false,
            has_callers: false,
            state,
        }
    }

    /// Applies the entries after the state's index. Those up to `keys_index` change no keys.
    pub(super) fn run(&mut self, log: &Remains, keys_index: Option<u64>) -> Result<(), Error> {
        let applied = self.state.applied.0;
        let mut entries = log.last_index.saturating_sub(applied);
        if let Some(index) = keys_index {
            self.add_gap(Gap::Checkpoint);
            // The metadata may be all that is left of the last checkpoint.
            self.may_have_auth = applied < index;
            entries = log.last_index.max(index);
        }
        self.revision_max = self.revision_max.saturating_add_unsigned(entries);
        let mut reached = keys_index.unwrap_or(applied);
        for (entry, lost) in log
            .entries
            .iter()
            .filter(|(entry, _)| entry.index > applied)
        {
            let mut entry = entry.clone();
            if !lost.is_empty() {
                let Some(patched) = patch(&entry.data, lost, &self.placeholder) else {
                    continue;
                };
                entry.data = patched;
                self.has_placeholders = true;
            }
            self.skip(reached + 1, entry.index - 1);
            self.apply(&Committed::read(&entry), entry.index <= reached)?;
            reached = reached.max(entry.index);
        }
        self.skip(reached + 1, log.last_index);
        if !log.has_end || log.last_index < applied {
            self.add_gap(Gap::End);
        }
        while !self.state.store.compact_step(usize::MAX) {}
        Ok(())
    }

    fn skip(&mut self, first: u64, last: u64) {
        if first <= last {
            // Most entries make one revision. If these did, later comparisons of revisions hold again.
            self.state.store.skip_revisions(last - first + 1);
            self.add_gap(Gap::Entries(first, last));
        }
    }

    fn add_gap(&mut self, gap: Gap) {
        self.report.gaps.push(gap);
        self.doubted_revision = self.state.store.revision();
        self.has_diverged = true;
        self.may_have_auth = true;
    }

    fn apply(&mut self, entry: &Committed, is_in_chunks: bool) -> Result<(), Error> {
        // The result gets a new membership.
        if entry.kind != Kind::Command || entry.data.is_empty() {
            return Ok(());
        }
        let decoded = Command::decode_by(&entry.data);
        let (_, caller, command) = decoded.map_err(|error| Error::Command(entry.index, error))?;
        self.has_callers |= !caller.user.is_empty();
        match &command {
            Command::Membership(_) => return Ok(()),
            Command::Put(_) | Command::DeleteRange(_) | Command::Txn(_) if is_in_chunks => {
                return Ok(());
            }
            Command::LeaseExpire(expiry) if self.report.replaced_leases.contains(&expiry.id) => {
                self.state.leases.set_grant_index(expiry.id, expiry.granted);
            }
            _ => {}
        }
        let operations = Operations::of(&command);
        self.has_diverged = self.has_diverged || self.compares_lost_value(&operations)?;
        self.replace_lost_leases(&operations);
        self.state.applied.0 = entry.index - 1;
        let mut effects = Effects::new();
        let outcome = machine::execute(&mut self.state, entry, &mut effects);
        let has_failed = matches!(outcome, Some(Err(_)));
        if let Command::Auth(Auth {
            change: Some(change),
        }) = &command
        {
            self.observe_auth(change, has_failed);
        }
        if self.has_diverged {
            self.track(
                &operations,
                &effects,
                operations.is_conditional || has_failed,
            )?;
        }
        Ok(())
    }

    fn observe_auth(&mut self, change: &AuthChange, has_failed: bool) {
        match change {
            AuthChange::Assign(_) | AuthChange::Enable(_) => self.has_callers = true,
            AuthChange::Disable(_) if !has_failed => self.has_callers = false,
            _ => {}
        }
    }

    fn compares_lost_value(&self, operations: &Operations<'_>) -> Result<bool, Error> {
        for compare in &operations.compares {
            if self.has_placeholders && compare.target() == CompareTarget::Value {
                let pairs = self.range(&compare.key, &compare.range_end)?;
                if pairs
                    .iter()
                    .any(|pair| pair.value.starts_with(&self.placeholder))
                {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    fn replace_lost_leases(&mut self, operations: &Operations<'_>) {
        if !self.report.may_lack_metadata() {
            return;
        }
        for put in &operations.puts {
            if put.lease != 0
                && self
                    .state
                    .leases
                    .grant(put.lease, 0, REPLACEMENT_TTL)
                    .is_ok()
            {
                self.report.replaced_leases.insert(put.lease);
            }
        }
    }

    fn track(
        &mut self,
        operations: &Operations<'_>,
        effects: &Effects,
        is_doubtful: bool,
    ) -> Result<(), Error> {
        for effect in effects {
            let Effect::Events(_, events) = effect else {
                continue;
            };
            for pair in events.iter().filter_map(|event| event.kv.as_ref()) {
                if is_doubtful {
                    self.doubted_keys.insert(pair.key.clone());
                } else {
                    self.doubted_keys.remove(&pair.key);
                }
            }
        }
        if is_doubtful {
            self.doubted_keys
                .extend(operations.puts.iter().map(|put| put.key.clone()));
            for delete in &operations.deletes {
                let spared = self.range(&delete.key, &delete.range_end)?;
                self.doubted_keys
                    .extend(spared.into_iter().map(|pair| pair.key));
            }
        }
        Ok(())
    }

    fn range(&self, key: &Bytes, range_end: &Bytes) -> Result<Vec<KeyValue>, Error> {
        let query = RangeQuery {
            key: key.clone(),
            range_end: range_end.clone(),
            ..RangeQuery::default()
        };
        Ok(self.state.store.range(&query)?.kvs)
    }
}
