//! Writes the replayed state as a backup, without what is lost, and completes the report.

use std::fs::File;
use std::path::Path;

use bytes::Bytes;
use proto::etcdserverpb::AlarmType;

use super::replay::{REPLACEMENT_TTL, Replay};
use super::{Authentication, Error, Report, failed};
use crate::mvcc::{Header, Store};
use crate::snapshot;

/// A client resumes a watch one revision after the last that it saw, and fails only if a later one is compacted.
const REVISIONS_ADDED: i64 = 2;

pub(super) fn write(
    mut replay: Replay,
    allow_auth_off: bool,
    path: &Path,
) -> Result<Report, Error> {
    replay.report.authentication = settle_authentication(&mut replay, allow_auth_off)?;
    classify(&mut replay)?;
    let (mut description, view) = snapshot::begin(&mut replay.state);
    // A member's CORRUPT alarm was about the files that are left behind. Any other is the fence of a live migration.
    let is_fence = |id: u64| {
        id != 0
            && !description.removed_members.contains(&id)
            && description.members.iter().all(|member| member.id != id)
    };
    description
        .alarms
        .retain(|alarm| alarm.alarm() != AlarmType::Corrupt || is_fence(alarm.member_id));
    let is_complete = replay.report.is_complete();
    if !is_complete {
        let reached = if replay.has_diverged {
            replay.revision_max
        } else {
            view.revision()
        };
        description.scheduled_compaction = Some(reached.saturating_add(REVISIONS_ADDED));
    }
    let file = File::create(path).map_err(failed(path))?;
    snapshot::export(&description, file, |records| {
        view.records(|header, value| {
            // An earlier version of a lost key would become its current one.
            let is_intact = !value.starts_with(&replay.placeholder);
            if is_complete || (is_intact && is_current(&replay.state.store, header)) {
                records.put_stored(header, Some(&value))?;
            }
            Ok::<_, snapshot::Error>(())
        })
    })?;
    Ok(Report {
        leases: description.leases.len(),
        users: description.auth.users.len(),
        roles: description.auth.roles.len(),
        ..replay.report
    })
}

/// Fails closed: what may have been enabled is enabled.
fn settle_authentication(replay: &mut Replay, allow_off: bool) -> Result<Authentication, Error> {
    let auth = &mut replay.state.auth;
    if auth.is_enabled() {
        Ok(Authentication::On)
    } else if !replay.may_have_auth {
        Ok(Authentication::Off)
    } else if !allow_off && auth.enable().is_ok() {
        Ok(Authentication::TurnedOn)
    } else if !allow_off && replay.has_callers {
        Err(Error::RootLost)
    } else {
        Ok(Authentication::OffButUnknown)
    }
}

/// Sorts the keys into intact, stale and lost ones, and replaces the lost leases of those that are kept.
fn classify(replay: &mut Replay) -> Result<(), Error> {
    let Replay { state, report, .. } = replay;
    let may_lack_leases = report.may_lack_metadata();
    state.store.begin_pinned_export().records(|header, value| {
        let is_lost = value.starts_with(&replay.placeholder);
        let key = || Bytes::copy_from_slice(&header.key);
        if !is_current(&state.store, header) {
            report.lost_versions += usize::from(is_lost);
        } else if is_lost {
            report.lost.insert(key());
        } else {
            report.keys += 1;
            if header.rev.main <= replay.doubted_revision
                || replay.doubted_keys.contains(&header.key[..])
            {
                report.stale.insert(key());
            }
            if may_lack_leases
                && header.lease != 0
                && state.leases.grant(header.lease, 0, REPLACEMENT_TTL).is_ok()
            {
                report.replaced_leases.insert(header.lease);
            }
        }
        Ok::<_, Error>(())
    })?;
    let absent = replay
        .doubted_keys
        .iter()
        .filter(|key| state.store.meta(key).is_none());
    report.maybe_lost = absent.cloned().collect();
    report
        .replaced_leases
        .retain(|id| state.leases.get(*id).is_some());
    Ok(())
}

fn is_current(store: &Store, header: &Header) -> bool {
    let current = store.meta(&header.key);
    current.is_some_and(|key| key.mod_revision == header.rev.main && key.version == header.number)
}
