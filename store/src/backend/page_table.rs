//! sled's page table, read to remove the blob files that no page refers to.
//!
//! sled 0.34 deletes a replaced blob file two segments later, and keeps that intention only in memory, so every stop or
//! crash orphans some. It offers no way to list them, but each opening writes the whole page table to a file. Every
//! later recovery starts from that file and replays only the log after it. So once the file is durable, a blob that is
//! older than it and not named in it is never needed again.
//!
//! ```text
//! file:  | end of the log + 1 | active segment + 1 | page | page | ... | length, 8 LE | crc32, 4 LE |
//! page:  | 0 | sequence number | pointer |                          a free one
//!        | n | n times: sequence number, pointer, size |            one of n fragments
//! ```
//!
//! A blob's number is its position in the log. The fields are decoded by sled's own `Serialize`.

use std::collections::HashSet;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

use sled::{DiskPtr, Serialize};

use super::files;

/// The blob files that recovery can reach.
struct Reachable {
    /// Those from this number on are newer than the page table.
    log_end: i64,
    named: HashSet<i64>,
}

/// Removes the orphaned blob files of the engine that was just opened and synced in `dir`.
pub(super) fn remove_orphans(dir: &Path) -> io::Result<()> {
    let own = files::inventory(dir).files;
    let numbered = own
        .iter()
        .filter_map(|path| Some((files::blob_number(path)?, path)));
    let blobs: Vec<_> = numbered.collect();
    let table = own.iter().filter(|path| files::is_page_table(path)).max();
    let Some(table) = table.filter(|_| !blobs.is_empty()) else {
        return Ok(());
    };
    let bytes = fs::read(table)?;
    let reachable = decode(payload(&bytes).ok_or(ErrorKind::InvalidData)?)?;
    for (number, path) in blobs {
        if number < reachable.log_end && !reachable.named.contains(&number) {
            match fs::remove_file(path) {
                Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
                _ => {}
            }
        }
    }
    Ok(())
}

/// A page table without its trailer; `None` if the checksum does not match.
pub(super) fn payload(file: &[u8]) -> Option<&[u8]> {
    let (rest, checksum) = file.split_last_chunk::<4>()?;
    let (payload, _length) = rest.split_last_chunk::<8>()?;
    let mut crc = flate2::Crc::new();
    crc.update(payload);
    (!payload.is_empty() && crc.sum() == u32::from_le_bytes(*checksum)).then_some(payload)
}

fn decode(mut payload: &[u8]) -> sled::Result<Reachable> {
    let rest = &mut payload;
    let log_end = Option::<i64>::deserialize(rest)?.unwrap_or(0);
    let _active_segment = Option::<u64>::deserialize(rest)?;
    let mut named = HashSet::new();
    while !rest.is_empty() {
        let fragments = u8::deserialize(rest)?;
        for _ in 0..fragments.max(1) {
            let _sequence_number = i64::deserialize(rest)?;
            if let DiskPtr::Blob(_, number) = DiskPtr::deserialize(rest)? {
                named.insert(number);
            }
            if fragments > 0 {
                let _size = u64::deserialize(rest)?;
            }
        }
    }
    Ok(Reachable { log_end, named })
}
