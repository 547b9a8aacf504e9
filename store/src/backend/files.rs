//! Distinguishes the files of a checkpoint's directory from foreign ones.
//!
//! ```text
//! conf, db                  sled's settings and its log
//! snap.<16 hex digits>      sled's page table as of its last opening; `.generating` while it is written
//! blobs/<number>            a page of more than 128 KiB: | crc32 | kind | page |
//! extents, reserve          see the modules of these names
//! ```
//!
//! sled 0.34 reads or deletes whatever begins with `snap.`, deletes whatever in `blobs/` parses as a large number, and
//! panics there on a name that is not UTF-8. Such entries are conflicts.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::Path;

use super::page_table;
use crate::disk::inventory::{Inventory, Role};

pub(super) const DATABASE: &str = "db";
pub(super) const BLOBS: &str = "blobs";
pub(super) const EXTENTS: &str = "extents";
pub(super) const RESERVE: &str = "reserve";
/// Larger pages are blob files, of which a segment holds only the name.
pub(super) const INLINE_BYTES_MAX: usize = 128 << 10;
const SETTINGS: &str = "conf";
const PAGE_TABLE: &str = "snap.";
const UNFINISHED: &str = ".generating";
/// The kinds of page that a blob file can hold, and the zero of a write that a power cut lost.
const BLOB_KINDS: [u8; 4] = [7, 9, 11, 0];

/// What the checkpoint in `dir` consists of.
pub(crate) fn inventory(dir: &Path) -> Inventory {
    let mut found = Inventory::default();
    scan(&mut found, dir);
    found
}

/// Adds the checkpoint in `dir` to `found`.
pub(crate) fn scan(found: &mut Inventory, dir: &Path) {
    let start = found.files.len();
    for blobs in found.scan(dir, role) {
        found.scan(&blobs, |name| blob_role(&blobs, name));
    }
    let tables = found.files[start..]
        .iter()
        .filter(|path| is_page_table(path));
    let tables: Vec<_> = tables.cloned().collect();
    // A page table gets its name only when it is durable. A sole one that is invalid is damaged, which sled reports.
    if tables.len() > 1 {
        for table in tables {
            if fs::read(&table).is_ok_and(|bytes| page_table::payload(&bytes).is_none()) {
                found.reject(&table);
            }
        }
    }
}

/// Whether `path` names a complete page table. Later ones sort after earlier ones.
pub(super) fn is_page_table(path: &Path) -> bool {
    name(path).is_some_and(is_page_table_name)
}

/// Whether `path` names a page table that was still being written.
pub(super) fn is_unfinished(path: &Path) -> bool {
    let table = name(path).and_then(|name| name.strip_suffix(UNFINISHED));
    table.is_some_and(is_page_table_name)
}

/// The number of the blob file that `path` names.
pub(super) fn blob_number(path: &Path) -> Option<i64> {
    let name = name(path)?;
    let number: i64 = name.parse().ok()?;
    (number >= 0 && number.to_string() == name).then_some(number)
}

fn role(name: &OsStr) -> Role {
    let path = Path::new(name);
    match name.to_str() {
        Some(BLOBS) => Role::Directory,
        Some(DATABASE | SETTINGS | EXTENTS | RESERVE) => Role::File,
        _ if is_page_table(path) || is_unfinished(path) => Role::File,
        _ if name.as_encoded_bytes().starts_with(PAGE_TABLE.as_bytes()) => Role::Mistakable,
        _ => Role::Foreign,
    }
}

fn blob_role(blobs: &Path, name: &OsStr) -> Role {
    let path = blobs.join(name);
    if name
        .to_str()
        .is_some_and(|name| name.parse::<i64>().is_err())
    {
        Role::Foreign
    } else if blob_number(&path).is_some() && may_be_blob(&path).unwrap_or(true) {
        Role::File
    } else {
        Role::Mistakable
    }
}

/// False for a file that is neither large enough for a blob nor the beginning of one.
fn may_be_blob(path: &Path) -> io::Result<bool> {
    let file = fs::metadata(path)?;
    // The checksum is one write.
    if !file.is_file() || matches!(file.len(), 0 | 4) || file.len() >= INLINE_BYTES_MAX as u64 {
        return Ok(true);
    }
    let mut head = Vec::new();
    File::open(path)?.take(5).read_to_end(&mut head)?;
    Ok(head.get(4).is_some_and(|kind| BLOB_KINDS.contains(kind)))
}

fn is_page_table_name(name: &str) -> bool {
    let is_digit = |byte| matches!(byte, b'0'..=b'9' | b'A'..=b'F');
    let digits = name.strip_prefix(PAGE_TABLE);
    digits.is_some_and(|digits| digits.len() == 16 && digits.bytes().all(is_digit))
}

fn name(path: &Path) -> Option<&str> {
    path.file_name()?.to_str()
}
