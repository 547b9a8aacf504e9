//! Detection of the data of Go's etcd: `member/snap/db`, and WAL files named `%016x-%016x.wal`.
//!
//! An etcd that is started on Pintle's directory creates its database before it fails to read the WAL. That database
//! holds no data, and is ignored like any other foreign file.

use std::fs;
use std::path::{Path, PathBuf};

use super::{layout, wal_of};
use crate::bolt::{self, Reader};

/// The bucket of etcd's bookkeeping, which it may write before it has any data.
const META: &[u8] = b"meta";

/// A file that shows that the data directory `path` or the log's directory `wal` holds etcd's data.
pub(super) fn find_data(path: &Path, wal: &Path) -> Option<PathBuf> {
    let member = path.join("member");
    let database = member.join("snap").join("db");
    let is_ours = || layout::has_segments(wal) || wal_of(path).is_some();
    if database.exists() && !(is_ours() && is_unused(&database)) {
        return Some(database);
    }
    first_segment(&member.join("wal")).or_else(|| first_segment(wal))
}

/// Whether etcd's database is known to hold nothing.
pub(super) fn is_unused(database: &Path) -> bool {
    match fs::metadata(database) {
        Ok(file) if file.is_file() && file.len() > 0 => is_empty(database).unwrap_or(false),
        _ => true,
    }
}

fn is_empty(database: &Path) -> Result<bool, bolt::Error> {
    let reader = Reader::open(database)?;
    let buckets = reader.buckets()?;
    let mut data = buckets.iter().filter(|(name, _)| *name != META);
    Ok(data.all(|(_, bucket)| reader.cursor(bucket).next().is_none()))
}

fn first_segment(wal: &Path) -> Option<PathBuf> {
    let is_number =
        |text: &str| text.len() == 16 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    let is_segment = |path: &PathBuf| {
        let name = path.file_name().and_then(|name| name.to_str());
        let numbers = name.and_then(|name| name.strip_suffix(".wal")?.split_once('-'));
        numbers.is_some_and(|(sequence, index)| is_number(sequence) && is_number(index))
    };
    let entries = fs::read_dir(wal).ok()?.flatten();
    entries.map(|entry| entry.path()).filter(is_segment).min()
}
