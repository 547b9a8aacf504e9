//! `etcdutl defrag`: releases the unused disk space of a data directory that is not in use.
//!
//! A Pintle data directory releases space as it becomes free, so it is only checked to be one. The bbolt database of a
//! Go etcd is rewritten without its free pages.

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

fn run(parsed: &Parsed, _: &mut dyn Write, err: &mut dyn Write) -> Done {
    let dir = Path::new(OsStr::from_bytes(parsed.text("data-dir")));
    let database = dir.join("member").join("snap").join("db");
    let outcome = match super::data_dir::open(dir) {
        Some(opened) => opened.map(drop).map_err(|why| why.to_string()),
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
fn foreign(database: &Path, parsed: &Parsed) -> Result<(), String> {
    let message = |failure: Failure| match failure {
        Failure::Message { text, .. } => text,
        _ => String::new(),
    };
    status::check_exists(database).map_err(message)?;
    let _lock = status::lock_exclusive(database, parsed.duration("timeout")).map_err(message)?;
    let describe = |why: std::io::Error| dial::os_error(&why);
    let directory = database.parent().unwrap_or(Path::new("."));
    let copy = tempfile::Builder::new()
        .prefix("db.tmp.")
        .tempfile_in(directory)
        .map_err(describe)?;
    let reader = Reader::open(database).map_err(|why| why.to_string())?;
    reader.check().map_err(|why| why.to_string())?;
    let mode = fs::metadata(database).map_err(describe)?.permissions();
    write(&reader, copy.as_file()).map_err(|why| why.to_string())?;
    copy.as_file().set_permissions(mode).map_err(describe)?;
    copy.as_file().sync_all().map_err(describe)?;
    copy.persist(database).map_err(|why| describe(why.error))?;
    File::open(directory)
        .and_then(|dir| dir.sync_all())
        .map_err(describe)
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
