//! Watch guarantees: across disconnects, restarts and member changes, a client must receive exactly the events of its
//! keys from its start revision, in order and in whole revisions.

use anyhow::{anyhow, bail, ensure};
use bytes::Bytes;
use proto::mvccpb::Event;
use proto::mvccpb::event::EventType;

use crate::timeline::Time;

use super::replay::{Replayed, without_previous};

/// A watch request and the updates that its client received.
#[derive(Clone, Debug)]
pub(crate) struct WatchHistory {
    /// First key.
    pub(crate) key: Bytes,
    /// As in a range request.
    pub(crate) range_end: Bytes,
    /// Whether previous key-values are requested.
    pub(crate) prev_kv: bool,
    /// Puts are left out.
    pub(crate) no_put: bool,
    /// Deletions are left out.
    pub(crate) no_delete: bool,
    /// The updates, in order.
    pub(crate) seen: Vec<(Time, Seen)>,
}

/// One update that a watch received.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Seen {
    /// The watch starts after this revision.
    Begun(i64),
    /// Events.
    Events {
        /// The store's revision at the time.
        revision: i64,
        /// The events.
        events: Vec<Event>,
    },
    /// All events up to this revision have been sent.
    Progress(i64),
    /// The next revision is compacted; the watch resumes from this one.
    Compacted(i64),
}

/// Checks all watches. With `is_settled`, each must have received all events.
///
/// # Errors
/// A description of the violation.
pub(crate) fn watches(
    watching: &[WatchHistory],
    replayed: &Replayed,
    is_settled: bool,
) -> anyhow::Result<()> {
    watching.iter().enumerate().try_for_each(|(number, watch)| {
        check(watch, replayed, is_settled)
            .map_err(|error| anyhow!("watch {number} ({}): {error}", describe(watch)))
    })
}

fn check(watch: &WatchHistory, replayed: &Replayed, is_settled: bool) -> anyhow::Result<()> {
    let mut next = None;
    for (at, seen) in &watch.seen {
        match (seen, next) {
            (Seen::Begun(revision), None) => next = Some(revision + 1),
            (Seen::Begun(_), Some(_)) => bail!("it began twice"),
            (_, None) => bail!("it received an update before it began"),
            (Seen::Events { revision, events }, Some(from)) => {
                next = Some(check_events(watch, from, *revision, events, *at, replayed)?);
            }
            (Seen::Progress(revision), Some(from)) => {
                nothing_missing(watch, from, *revision, replayed)?;
                next = Some(from.max(revision + 1));
            }
            (Seen::Compacted(revision), Some(from)) => {
                let is_so = replayed
                    .compactions
                    .iter()
                    .any(|(_, compacted, when)| compacted == revision && when <= at);
                if !is_so || *revision <= from {
                    bail!("it was ended at {from} by a compaction at {revision}");
                }
                next = Some(*revision);
            }
        }
    }
    match next {
        Some(from) if is_settled => nothing_missing(watch, from, replayed.model.revision, replayed),
        _ => Ok(()),
    }
}

/// Checks one response and returns the next expected revision.
fn check_events(
    watch: &WatchHistory,
    from: i64,
    revision: i64,
    events: &[Event],
    at: Time,
    replayed: &Replayed,
) -> anyhow::Result<i64> {
    let last = events.iter().filter_map(|e| e.kv.as_ref()).next_back();
    let Some(last) = last.map(|kv| kv.mod_revision) else {
        bail!("it received an empty response");
    };
    if last > revision {
        bail!("it received {last} at revision {revision}");
    }
    let expected = wanted(watch, from, last, replayed);
    let plain: Vec<Event> = events.iter().map(without_previous).collect();
    let is_equal = plain.iter().eq(expected.iter().copied());
    ensure!(
        is_equal,
        "from {from} on it received {:?} instead of {:?}",
        plain.iter().map(brief).collect::<Vec<_>>(),
        expected.iter().map(|e| brief(e)).collect::<Vec<_>>()
    );
    for event in events {
        previous(watch, event, at, replayed)?;
    }
    Ok(last + 1)
}

fn previous(
    watch: &WatchHistory,
    event: &Event,
    at: Time,
    replayed: &Replayed,
) -> anyhow::Result<()> {
    let expected = replayed.previous(event).filter(|_| watch.prev_kv);
    let made = event.kv.as_ref().map_or(0, |kv| kv.mod_revision);
    let may_be_gone = replayed
        .compactions
        .iter()
        .any(|(_, revision, when)| *revision >= made && *when <= at);
    let is_right = event.prev_kv.as_ref() == expected || (event.prev_kv.is_none() && may_be_gone);
    ensure!(
        is_right,
        "prev_kv of the event at {made} must be {expected:?}, not {:?}",
        event.prev_kv
    );
    Ok(())
}

fn nothing_missing(
    watch: &WatchHistory,
    from: i64,
    to: i64,
    replayed: &Replayed,
) -> anyhow::Result<()> {
    let missing = wanted(watch, from, to, replayed);
    ensure!(
        missing.is_empty(),
        "by revision {to} it had not received {:?}",
        missing.iter().map(|e| brief(e)).collect::<Vec<_>>()
    );
    Ok(())
}

/// The events that concern a watch, from one revision to another.
fn wanted<'a>(watch: &WatchHistory, from: i64, to: i64, replayed: &'a Replayed) -> Vec<&'a Event> {
    if from > to {
        return Vec::new();
    }
    let events = replayed.events.range(from..=to).flat_map(|(_, e)| e);
    events.filter(|event| concerns(watch, event)).collect()
}

fn concerns(watch: &WatchHistory, event: &Event) -> bool {
    let Some(kv) = &event.kv else { return false };
    let in_range = match watch.range_end.as_ref() {
        b"" => kv.key == watch.key,
        b"\0" => kv.key >= watch.key,
        end => kv.key >= watch.key && kv.key.as_ref() < end,
    };
    in_range
        && match event.r#type() {
            EventType::Put => !watch.no_put,
            EventType::Delete => !watch.no_delete,
        }
}

fn brief(event: &Event) -> String {
    let kv = event.kv.clone().unwrap_or_default();
    let key = String::from_utf8_lossy(&kv.key).into_owned();
    format!("{:?} {key}@{}", event.r#type(), kv.mod_revision)
}

fn describe(watch: &WatchHistory) -> String {
    format!(
        "{:?}..{:?}{}",
        watch.key,
        watch.range_end,
        if watch.prev_kv { ", prev_kv" } else { "" }
    )
}
