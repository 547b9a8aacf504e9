//! `etcdutl defrag`: releases the unused disk space of a data directory that is not in use.
//!
//! A Pintle member's checkpoint is rewritten without its compacted records, and the bbolt database of a Go etcd without
//! its free pages.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::Write;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use store::bolt::{Reader, Value, Writer};

use super::command::Command;
use super::status;
use crate::exit::{self, Done, Failure};
use crate::flag::{Flag, Kind, Parsed};

pub(super) const COMMAND: Command = Command {
    name: "defrag",
    synopsis: "defrag",
    summary: "Releases the unused disk space of a data directory",
    flags: &FLAGS,
    required: &["data-dir"],
    argument_count: None,
    children: &[],
    run: Some(run),
};

static FLAGS: [Flag; 1] = [Flag::new(
    "data-dir",
    Kind::Text,
    "",
    "Required. Data directory to defragment; no member may be running on it",
)];

#[derive(Debug, thiserror::Error)]
enum DefragError {
    #[error(transparent)]
    DataDir(store::datadir::Error),
    #[error(transparent)]
    Member(#[from] store::member::CopyError),
    /// The database is missing or locked.
    #[error(transparent)]
    Open(#[from] Failure),
    #[error(transparent)]
    Bolt(#[from] store::bolt::Error),
    #[error("{}", dial::os_error(.0))]
    Io(#[from] std::io::Error),
}

fn run(parsed: &Parsed, _: &mut dyn Write, err: &mut dyn Write) -> Done {
    let dir = Path::new(OsStr::from_bytes(parsed.text("data-dir")));
    let database = dir.join("member").join("snap").join("db");
    let outcome = match super::data_dir::open(dir) {
        Some(Ok(data)) => store::member::defragment(&data).map_err(DefragError::from),
        Some(Err(error)) => Err(DefragError::DataDir(error)),
        None => foreign(&database, parsed),
    };
    outcome.map_err(|why| {
        let text = format!("Failed to defragment etcd data[{}] ({why})", dir.display());
        Failure::new(exit::ERROR, text)
    })?;
    let path = dir.display().to_string();
    writeln!(
        err,
        "info\tfinished defragmenting directory\t{{\"path\": {path:?}}}"
    )?;
    Ok(())
}

/// Rewrites a bbolt database into a temporary file, which then replaces it.
fn foreign(database: &Path, parsed: &Parsed) -> Result<(), DefragError> {
    status::check_exists(database)?;
    let _lock = status::lock_exclusive(database, parsed.duration("timeout"))?;
    let directory = database.parent().unwrap_or(Path::new("."));
    let copy = tempfile::Builder::new()
        .prefix("db.tmp.")
        .tempfile_in(directory)?;
    let reader = Reader::open(database)?;
    reader.check()?;
    let mode = fs::metadata(database)?.permissions();
    write(&reader, copy.as_file())?;
    copy.as_file().set_permissions(mode)?;
    copy.as_file().sync_all()?;
    copy.persist(database).map_err(|why| why.error)?;
    Ok(File::open(directory)?.sync_all()?)
}

fn write(reader: &Reader, copy: &File) -> Result<(), store::bolt::Error> {
    let mut writer = Writer::new(copy)?;
    for (name, bucket) in reader.buckets()? {
        writer.bucket(&name, |filled| {
            for entry in reader.cursor(&bucket) {
                let entry = entry?;
                // etcd has no nested buckets.
                if let Value::Data(value) = entry.value {
                    filled.put(&entry.key, &value)?;
                }
            }
            Ok::<_, store::bolt::Error>(())
        })?;
    }
    writer.finish().map(drop)
}
