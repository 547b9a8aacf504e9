//! Graceful deletion and finalizers: decides from the object and DeleteOptions alone whether it is removed now, marked
//! with a `deletionTimestamp`, or already terminating (Kubernetes' registry store and `rest.BeforeDelete`).

use std::collections::HashSet;

use jiff::{Span, Timestamp};
use serde_json::Value;

pub(crate) use crate::kind::deletion::Options;
pub(crate) use crate::kind::deletion::{FOREGROUND, ORPHAN, Propagation};
use crate::object;

/// How objects of a kind are deleted: with a grace period, and with garbage collection of dependents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DeleteStrategy {
    /// The object's default grace period in seconds, or `None` if its kind has no graceful deletion.
    pub(crate) grace: Option<i64>,
    /// Whether the kind has dependents; events have none.
    pub(crate) is_collected: bool,
}

/// The action that a deletion takes.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Step {
    /// Remove the object now.
    Delete,
    /// Write the object marked for deletion, and remove it right after that if `then_delete`.
    Mark {
        /// The object with its `deletionTimestamp` and finalizers.
        object: Value,
        /// Whether the object is removed right after the write.
        then_delete: bool,
    },
    /// The object is already terminating; nothing changes.
    Pending,
}

/// A precondition of the options that the object does not meet. The messages match Kubernetes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum PreconditionError {
    /// The UID differs: this is another object of the same name.
    #[error(
        "the UID in the precondition ({asked}) does not match the UID in record ({found}). The object might have been deleted and then recreated"
    )]
    Uid {
        /// The value in the precondition.
        asked: String,
        /// The stored object's UID.
        found: String,
    },
    /// The resource version differs.
    #[error(
        "the ResourceVersion in the precondition ({asked}) does not match the ResourceVersion in record ({found}). The object might have been modified"
    )]
    Revision {
        /// The value in the precondition.
        asked: String,
        /// The stored object's resource version.
        found: String,
    },
}

/// Checks the UID and resource version preconditions.
///
/// # Errors
/// A UID or resource version precondition is not met.
pub(crate) fn check(current: &Value, options: &Options) -> Result<(), PreconditionError> {
    let found = object::metadata_str(current, "uid");
    if let Some(asked) = options.uid.as_ref().filter(|asked| *asked != found) {
        return Err(PreconditionError::Uid {
            asked: asked.clone(),
            found: found.to_owned(),
        });
    }
    let found = object::metadata_str(current, "resourceVersion");
    if let Some(asked) = options.revision.as_ref().filter(|asked| *asked != found) {
        return Err(PreconditionError::Revision {
            asked: asked.clone(),
            found: found.to_owned(),
        });
    }
    Ok(())
}

/// Decides which action a deletion takes.
#[must_use]
pub(crate) fn step(
    current: &Value,
    options: &Options,
    delete_strategy: DeleteStrategy,
    now: Timestamp,
) -> Step {
    let mut marked = current.clone();
    let graceful = match grace(&mut marked, options, delete_strategy, now) {
        Grace::Pending => return Step::Pending,
        Grace::None => None,
        Grace::Set(seconds) => Some(seconds),
    };
    let finalizers = finalizers(current, options, delete_strategy);
    let is_held = !finalizers.is_empty();
    object::set_finalizers(&mut marked, finalizers);
    match graceful {
        None if is_held => {
            mark(&mut marked, now);
            Step::Mark {
                object: marked,
                then_delete: false,
            }
        }
        None => Step::Delete,
        Some(seconds) => Step::Mark {
            object: marked,
            then_delete: !is_held && seconds == 0,
        },
    }
}

enum Grace {
    /// The kind, or this object, has no grace period.
    None,
    /// The grace period has already begun and is not shortened.
    Pending,
    /// The grace period was set, in seconds.
    Set(i64),
}

fn grace(
    marked: &mut Value,
    options: &Options,
    delete_strategy: DeleteStrategy,
    now: Timestamp,
) -> Grace {
    let Some(usual) = delete_strategy.grace else {
        return Grace::None;
    };
    // Negative periods are one second.
    let requested = options
        .grace
        .map(|requested| if requested < 0 { 1 } else { requested });
    if object::is_deleting(marked) {
        let running = marked["metadata"]["deletionGracePeriodSeconds"].as_i64();
        let running = match running {
            None | Some(0) => return Grace::None,
            Some(running) if running < 0 => 1,
            Some(running) => running,
        };
        let Some(requested) = requested.filter(|requested| *requested < running) else {
            return Grace::Pending;
        };
        let end: Option<Timestamp> = object::metadata_str(marked, "deletionTimestamp")
            .parse()
            .ok();
        let shorter = end.and_then(|end| end.checked_add(seconds(requested - running)).ok());
        let (end, period) = match shorter {
            Some(end) if end >= now => (end, requested),
            _ if requested == 0 => (now, 0),
            // The deletion is graceful, but its deadline has already passed.
            _ => (now, 1),
        };
        set_marks(marked, end, period);
        return Grace::Set(period);
    }
    let period = requested.unwrap_or(usual);
    let end = now.checked_add(seconds(period)).unwrap_or(Timestamp::MAX);
    set_marks(marked, end, period);
    bump(marked);
    Grace::Set(period)
}

fn seconds(count: i64) -> Span {
    Span::new().try_seconds(count).unwrap_or_default()
}

fn set_marks(object: &mut Value, end: Timestamp, period: i64) {
    object::set(object, "deletionTimestamp", Some(object::time(end).into()));
    object::set(object, "deletionGracePeriodSeconds", Some(period.into()));
}

/// Increments the generation, if the object has one, so that its controller notices the deletion.
fn bump(object: &mut Value) {
    let generation = object["metadata"]["generation"].as_i64().unwrap_or(0);
    if generation > 0 {
        object::set(object, "generation", Some((generation + 1).into()));
    }
}

/// Sets the `deletionTimestamp` of an object that waits only for finalizers.
fn mark(object: &mut Value, now: Timestamp) {
    if !object::is_deleting(object) {
        bump(object);
    }
    let end: Option<Timestamp> = object::metadata_str(object, "deletionTimestamp")
        .parse()
        .ok();
    let end = end.filter(|end| *end <= now).unwrap_or(now);
    set_marks(object, end, 0);
}

/// Returns the object's finalizers after applying the propagation policy.
fn finalizers(current: &Value, options: &Options, delete_strategy: DeleteStrategy) -> Vec<String> {
    let is_policy = |name: &&str| [ORPHAN, FOREGROUND].contains(name);
    let earlier = object::finalizers(current).find(is_policy);
    let others = object::finalizers(current).filter(|name| !is_policy(name));
    let mut all: Vec<String> = others.map(str::to_owned).collect();
    if !delete_strategy.is_collected {
        return all;
    }
    let propagation = match (options.orphans, options.propagation) {
        (Some(true), _) => Propagation::Orphan,
        (Some(false), _) => Propagation::Background,
        (None, Some(requested)) => requested,
        // Keep the policy of an earlier request.
        (None, None) if earlier == Some(ORPHAN) => Propagation::Orphan,
        (None, None) if earlier == Some(FOREGROUND) => Propagation::Foreground,
        (None, None) => Propagation::Background,
    };
    match propagation {
        Propagation::Orphan => all.push(ORPHAN.to_owned()),
        Propagation::Foreground => all.push(FOREGROUND.to_owned()),
        Propagation::Background => {}
    }
    // An unchanged set keeps its order.
    let stored: Vec<String> = object::finalizers(current).map(str::to_owned).collect();
    let is_unchanged = stored.iter().collect::<HashSet<_>>() == all.iter().collect();
    if is_unchanged { stored } else { all }
}

#[cfg(test)]
mod tests;
