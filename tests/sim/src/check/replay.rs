//! Replays the log on the model. Every entry must have the expected effect, revisions must be consecutive, and every
//! acknowledged request must be in the log once, with the right response.

use std::collections::BTreeMap;

use anyhow::{bail, ensure};
use proto::mvccpb::{Event, KeyValue};
use store::command::Command;

use crate::history::{History, Op, Request, Response};
use crate::log::{Entry, Log};
use crate::model::Model;
use crate::timeline::Time;

/// The replayed log, indexed for the other checkers.
#[derive(Debug, Default)]
pub(crate) struct Replayed {
    /// The model, with its whole history.
    pub(crate) model: Model,
    /// The log index of each client request.
    pub(crate) index_of_op: BTreeMap<u64, u64>,
    /// The entry that made each revision.
    pub(crate) index_of_revision: BTreeMap<i64, u64>,
    /// The last entry.
    pub(crate) last: u64,
    /// Events by revision.
    pub(crate) events: BTreeMap<i64, Vec<Event>>,
    /// Compactions: index, revision, and when first applied.
    pub(crate) compactions: Vec<(u64, i64, Time)>,
    /// When each lease was granted, on the first member that applied it.
    pub(crate) granted: BTreeMap<i64, Time>,
    /// When each lease was revoked or expired, likewise.
    pub(crate) gone: BTreeMap<i64, Time>,
    /// When each expired lease expired.
    pub(crate) expired: BTreeMap<i64, Time>,
}

/// Applies the log to the model.
///
/// # Errors
/// A description of the violation.
pub(crate) fn replay(history: &History, log: &Log) -> anyhow::Result<Replayed> {
    let mut replayed = Replayed::default();
    for entry in log.entries() {
        ensure!(
            entry.applied.index == replayed.last + 1,
            "no member applied entry {}",
            replayed.last + 1
        );
        replayed.last += 1;
        replayed.entry(history, entry)?;
    }
    replayed.check_responses(history)?;
    let orphans = replayed.model.orphans();
    ensure!(orphans.is_empty(), "keys outlived their lease: {orphans:?}");
    Ok(replayed)
}

impl Replayed {
    fn entry(&mut self, history: &History, entry: &Entry) -> anyhow::Result<()> {
        let applied = &entry.applied;
        let index = applied.index;
        if applied.data.is_empty() {
            return Ok(());
        }
        let (id, command) = Command::decode(&applied.data)?;
        if let Some(op) = history.get(id) {
            if let Some(before) = self.index_of_op.insert(id, index) {
                bail!("request {id} was applied twice, by entries {before} and {index}: {op:?}");
            }
            if encoded(op).as_ref() != Some(&applied.data) {
                bail!("entry {index} does not match the request {op:?}");
            }
        }
        let expected = self.model.apply(&command, applied.term);
        if let Some(op) = history.get(id)
            && let Some((_, Response::Ordered(received))) = &op.returned
            && *received != expected.outcome
        {
            bail!(
                "entry {index} resulted in {:?}, but its client received {op:?}",
                expected.outcome
            );
        }
        // The model has no membership. The log checks that members agree on it.
        let is_known = !matches!(command, Command::Membership(_));
        if is_known && Some(&expected.outcome) != applied.outcome.as_ref() {
            bail!(
                "entry {index} ({command:?}) resulted in {:?}, not in {:?}",
                applied.outcome,
                expected.outcome
            );
        }
        let events: Vec<Event> = applied.events.iter().map(without_previous).collect();
        if events != expected.events || applied.revision != self.model.revision {
            bail!(
                "entry {index} ({command:?}) made revision {} of {events:?}, not {} of {:?}",
                applied.revision,
                self.model.revision,
                expected.events
            );
        }
        if !events.is_empty() {
            self.index_of_revision.insert(applied.revision, index);
            self.events.insert(applied.revision, events);
        }
        match &command {
            Command::LeaseGrant(request) if expected.outcome.is_ok() => {
                self.granted.insert(request.id, entry.at);
            }
            Command::Compact(request) if expected.outcome.is_ok() => {
                self.compactions.push((index, request.revision, entry.at));
            }
            _ => {}
        }
        for lease in expected.gone {
            self.gone.insert(lease, entry.at);
            if matches!(command, Command::LeaseExpire(_)) {
                self.expired.insert(lease, entry.at);
            }
        }
        Ok(())
    }

    fn check_responses(&self, history: &History) -> anyhow::Result<()> {
        for op in &history.ops {
            let Some((_, response)) = &op.returned else {
                continue;
            };
            match (response, self.index_of_op.get(&op.id)) {
                (Response::Refused, Some(index)) => {
                    bail!("rejected, but applied by entry {index}: {op:?}");
                }
                (Response::Ordered(_), None) => {
                    bail!("an acknowledged request is lost: {op:?}");
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// The first and last log index at which `revision` was current.
    pub(crate) fn positions(&self, revision: i64) -> Option<(u64, u64)> {
        let first = match revision {
            1 => 0,
            _ => *self.index_of_revision.get(&revision)?,
        };
        let next = self.index_of_revision.get(&(revision + 1));
        Some((first, next.map_or(self.last, |next| next - 1)))
    }

    /// An event's `prev_kv`.
    pub(crate) fn previous(&self, event: &Event) -> Option<&KeyValue> {
        let kv = event.kv.as_ref()?;
        self.model.at(&kv.key, kv.mod_revision - 1)
    }
}

/// An event without `prev_kv`, which members fill in only on request.
pub(super) fn without_previous(event: &Event) -> Event {
    Event {
        prev_kv: None,
        ..event.clone()
    }
}

/// An operation's encoded log entry.
fn encoded(op: &Op) -> Option<bytes::Bytes> {
    command_of(&op.request).map(|command| command.encode(op.id))
}

/// The command for a request, unless it is read-only.
pub(crate) fn command_of(request: &Request) -> Option<Command> {
    Some(match request {
        Request::Put(request) => Command::Put(request.clone()),
        Request::Delete(request) => Command::DeleteRange(request.clone()),
        Request::Txn(request) if store::apply::is_readonly(request) => return None,
        Request::Txn(request) => Command::Txn(request.clone()),
        Request::Compact(request) => Command::Compact(*request),
        Request::Grant(request) => Command::LeaseGrant(*request),
        Request::Revoke(request) => Command::LeaseRevoke(*request),
        Request::Range(_) | Request::KeepAlive(_) => return None,
    })
}
