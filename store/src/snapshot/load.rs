//! Validates a backup's records and loads them into an MVCC store.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use proto::mvccpb::KeyValue;

use super::{Description, Error, Import, Record, Violation};
use crate::apply::{AlarmMeta, AuthMeta, LeaseMeta, Meta};
use crate::backend::MemoryBackend;
use crate::mvcc::{self, Revision, Store};

/// Imports all records into `target`. Returns the last revision, which may be that of a skipped record.
pub(super) fn records(
    import: &Import,
    file: &Path,
    target: &mut mvcc::Import<'_>,
) -> Result<i64, Error> {
    let mut last = 1;
    import.check_records(|record| {
        last = record.main.max(last);
        if let Some(pair) = checked(file, &record, target.last())? {
            let rev = Revision {
                main: record.main,
                sub: record.sub,
            };
            target.push(rev, record.tombstone, &pair)?;
        }
        Ok(())
    })?;
    Ok(last)
}

/// Validates a record that follows `last`, and returns its pair; `None` for the keyless marker of a revision bump.
fn checked(file: &Path, record: &Record, last: Revision) -> Result<Option<KeyValue>, Error> {
    let invalid = |what: Violation| content(file, "key", record.bucket_key(), what);
    let pair = record.decode().map_err(|error| invalid(error.into()))?;
    if pair.key.is_empty() && !record.tombstone {
        return Ok(None);
    }
    if record.main < 1 || (record.main, record.sub) <= (last.main, last.sub) {
        return Err(invalid(Violation::Order));
    }
    if u32::try_from(record.sub).is_err() || u32::try_from(pair.value.len()).is_err() {
        return Err(invalid(Violation::Range));
    }
    let begins = (1..=record.main).contains(&pair.create_revision) && pair.version > 0;
    if !record.tombstone && !begins {
        return Err(invalid(Violation::Creation));
    }
    Ok(Some(pair))
}

/// Returns the backup's compact revision.
pub(super) fn compacted(description: &Description) -> Option<i64> {
    let compactions = [
        description.finished_compaction,
        description.scheduled_compaction,
    ];
    compactions.into_iter().flatten().max()
}

/// Revision and compact revision of a backup whose last record is of revision `last`.
pub(super) fn revisions(description: &Description, last: i64) -> (i64, i64) {
    let compacted = compacted(description).filter(|revision| *revision > 0);
    let compacted = compacted.unwrap_or(-1);
    (last.max(compacted), compacted)
}

/// The store of a backup, all of it in memory.
pub(super) fn store(import: &Import, file: &Path) -> Result<Store, Error> {
    let backend = Arc::new(MemoryBackend::default());
    let options = mvcc::Options::default();
    let mut target = mvcc::Import::new(&*backend, options.chunk_bytes);
    let last = records(import, file, &mut target)?;
    let (revision, compacted) = revisions(import.description(), last);
    target.finish(revision, compacted, Vec::new())?;
    Ok(Store::open(backend, options)?)
}

/// Converts the backup's leases, alarms, users, roles and v2 keys to checkpoint metadata.
pub(super) fn meta(description: &Description) -> Meta {
    // Deduplicates by ID.
    let leases: BTreeMap<i64, _> = description.leases.iter().map(|l| (l.id, l)).collect();
    let leases = leases.into_values().map(|lease| LeaseMeta {
        id: lease.id,
        ttl: lease.ttl,
        remaining: lease.remaining,
        // A backup does not record the index of the grant.
        granted: 0,
    });
    let alarms = description.alarms.iter().map(|alarm| AlarmMeta {
        alarm: *alarm,
        // Its origin is unknown, so only an operator can clear it.
        automatic: false,
    });
    Meta {
        leases: leases.collect(),
        alarms: alarms.collect(),
        auth: Some(AuthMeta {
            is_enabled: description.auth.enabled,
            revision: description.auth.revision,
            users: description.auth.users.clone(),
            roles: description.auth.roles.clone(),
        }),
        v2: description.v2.clone(),
        ..Meta::default()
    }
}

/// Builds the error for a violation of etcd's schema.
pub(super) fn content(file: &Path, bucket: &str, key: Vec<u8>, what: Violation) -> Error {
    Error::Content {
        path: file.to_owned(),
        bucket: bucket.to_owned(),
        key,
        what,
    }
}
