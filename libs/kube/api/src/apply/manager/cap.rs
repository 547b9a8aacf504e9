//! The limit on `Update` entries in `managedFields`: the oldest are merged into one.

use std::collections::BTreeMap;

use super::owners::{ManagedFields, ManagerEntry, ManagerKey};

/// The maximum number of `Update` entries.
const UPDATE_ENTRIES_MAX: usize = 10;

/// The manager that the oldest entries are merged into.
const ANCIENT: &str = "ancient-changes";

/// Merges the oldest entries of updates, those of each version into one, until there are no more than ten, or no
/// two of a version are left to be merged.
pub(super) fn cap(managed: &mut ManagedFields) {
    let mut ids: Vec<String> = managed
        .owners
        .iter()
        .filter(|(_, owned)| !owned.applied)
        .map(|(id, _)| id.clone())
        .collect();
    let mut count = ids.len();
    if count <= UPDATE_ENTRIES_MAX {
        return;
    }
    ids.sort_by_cached_key(|id| (managed.seconds(id), id.clone()));
    let mut first_of: BTreeMap<String, String> = BTreeMap::new();
    for id in ids {
        if count <= UPDATE_ENTRIES_MAX {
            return;
        }
        // A bucket may itself be in the list, and may already have been merged.
        let Some(owned) = managed.owners.get(&id).cloned() else {
            continue;
        };
        let Some(first) = first_of.get(&owned.version) else {
            first_of.insert(owned.version, id);
            continue;
        };
        let bucket = ManagerKey {
            manager: ANCIENT.into(),
            operation: "Update".into(),
            api_version: owned.version.clone(),
            subresource: String::new(),
        };
        let bucket_id = bucket.id();
        if !managed.owners.contains_key(&bucket_id)
            && let Some(taken) = managed.owners.remove(first)
        {
            managed.owners.insert(
                bucket_id.clone(),
                ManagerEntry {
                    owner: bucket,
                    ..taken
                },
            );
        }
        if let Some(all) = managed.owners.get_mut(&bucket_id) {
            all.set = owned.set.union(&all.set);
            all.version.clone_from(&owned.version);
            all.applied = false;
        }
        managed.owners.remove(&id);
        count -= 1;
        let time = managed.times.get(&id).cloned().flatten();
        managed.times.insert(bucket_id, time);
    }
}
