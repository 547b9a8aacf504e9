//! Host ID ranges for pods with `hostUsers: false`.
//!
//! A pod's range is recorded in `<root>/pods/<uid>/userns`, in the format of Kubernetes' kubelet. These files are the
//! only state: a range survives restarts, and is free again once the pod's directory is removed.

use std::fs;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io;
use std::ops::Range;
use std::path::Path;

use osutil::fs::Durability;
use parking_lot::Mutex;
use proto::cri;
use serde::{Deserialize, Serialize};

use crate::host::pod_dir;

/// The number of user IDs, and of group IDs, that a pod gets.
const IDS_PER_POD: u32 = 65_536;

/// All ranges but the host's own, and those that programs with signed IDs would take for negative.
const ALL: Range<u64> = IDS_PER_POD as u64..1 << 31;

const FILE: &str = "userns";

/// Held from the search for a free range until it is recorded.
static ALLOCATING: Mutex<()> = Mutex::new(());

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Record {
    uid_mappings: Vec<Mapping>,
    gid_mappings: Vec<Mapping>,
}

#[derive(Clone, Copy, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Mapping {
    host_id: u32,
    container_id: u32,
    length: u32,
}

/// The pod's user namespace, if one has been allocated.
pub(crate) fn get(root: &Path, uid: &str) -> io::Result<Option<cri::UserNamespace>> {
    Ok(read(&pod_dir::path(root, uid))?.map(Record::into_cri))
}

/// The pod's user namespace, with a new range if it has none. `subordinate` is the text of `/etc/subuid` and
/// `/etc/subgid`: ranges come from the entry for `kubelet` if there is one, and never from another user's.
pub(crate) fn allocate(
    root: &Path,
    uid: &str,
    subordinate: &str,
) -> io::Result<cri::UserNamespace> {
    let _allocating = ALLOCATING.lock();
    if let Some(namespace) = get(root, uid)? {
        return Ok(namespace);
    }
    let directory = pod_dir::path(root, uid);
    fs::create_dir_all(&directory)?;
    let (mut pool, mut taken) = (ALL, Vec::new());
    for (user, range) in subordinate.lines().filter_map(parse_subordinate) {
        match user {
            "kubelet" => pool = range.start.max(ALL.start)..range.end.min(u32::MAX.into()),
            _ => taken.push(range),
        }
    }
    for entry in fs::read_dir(root.join("pods"))? {
        let mappings = read(&entry?.path())?.into_iter();
        let mappings =
            mappings.flat_map(|record| [record.uid_mappings, record.gid_mappings].concat());
        taken.extend(
            mappings.map(|it| u64::from(it.host_id)..u64::from(it.host_id) + u64::from(it.length)),
        );
    }
    let host_id = find_free(pool, &taken, uid);
    let host_id = host_id.ok_or_else(|| io::Error::other("no range of host IDs is free"))?;
    let mapping = Mapping {
        host_id,
        container_id: 0,
        length: IDS_PER_POD,
    };
    let record = Record {
        uid_mappings: vec![mapping],
        gid_mappings: vec![mapping],
    };
    // Synced, since a damaged record would block all allocations.
    let bytes = serde_json::to_vec(&record)?;
    osutil::fs::replace(&directory.join(FILE), &bytes, 0o644, Durability::Synced)?;
    Ok(record.into_cri())
}

impl Record {
    fn into_cri(self) -> cri::UserNamespace {
        let convert = |mapping: Mapping| cri::IdMapping {
            host_id: mapping.host_id,
            container_id: mapping.container_id,
            length: mapping.length,
        };
        cri::UserNamespace {
            mode: cri::NamespaceMode::Pod.into(),
            uids: self.uid_mappings.into_iter().map(convert).collect(),
            gids: self.gid_mappings.into_iter().map(convert).collect(),
        }
    }
}

fn read(directory: &Path) -> io::Result<Option<Record>> {
    use io::ErrorKind::{NotADirectory, NotFound};
    let path = directory.join(FILE);
    let record = match fs::read(&path) {
        Err(error) if matches!(error.kind(), NotFound | NotADirectory) => return Ok(None),
        text => text.and_then(|text| Ok(serde_json::from_slice(&text)?)),
    };
    let failed = |error| io::Error::other(format!("failed to read {}: {error}", path.display()));
    record.map(Some).map_err(failed)
}

/// Parses `user:first:count`.
fn parse_subordinate(line: &str) -> Option<(&str, Range<u64>)> {
    let mut fields = line.trim().split(':');
    let user = fields.next()?;
    let mut number = || fields.next()?.parse::<u32>().ok().map(u64::from);
    let first = number()?;
    Some((user, first..first + number()?))
}

/// The search starts at an offset that depends on the pod, so a range is rarely reused right after it was freed.
fn find_free(pool: Range<u64>, taken: &[Range<u64>], uid: &str) -> Option<u32> {
    let length = u64::from(IDS_PER_POD);
    let is_free = |start: &u64| {
        let overlaps = |other: &Range<u64>| other.start < start + length && *start < other.end;
        !taken.iter().any(overlaps)
    };
    let count = pool.end.saturating_sub(pool.start) / length;
    let mut hasher = DefaultHasher::new();
    uid.hash(&mut hasher);
    let first = hasher.finish().checked_rem(count)?;
    let mut starts = (first..count)
        .chain(0..first)
        .map(|index| pool.start + index * length);
    starts.find(is_free)?.try_into().ok()
}

#[cfg(test)]
mod tests;
