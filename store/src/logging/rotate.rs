//! Log file rotation by size.
//!
//! `etcd.log` is renamed to `etcd-2026-11-27T07-25-00.123.log`, and a new `etcd.log` is started. Names and retention
//! follow lumberjack, the library that etcd uses.

#[cfg(test)]
mod tests;

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::thread;

use flate2::Compression;
use flate2::write::GzEncoder;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

use crate::config::Rotation;

/// The timestamp format in the names of rotated files.
const TIME: &str = "%Y-%m-%dT%H-%M-%S%.3f";
/// The suffix of compressed files.
const COMPRESSED: &str = ".gz";

/// A log file that is rotated when it reaches its size limit.
pub(crate) struct Rotating {
    path: PathBuf,
    rotation: Rotation,
    file: File,
    /// The permissions of new files.
    mode: u32,
}

impl Rotating {
    /// Opens the file for appending, creating it and its directories if needed.
    pub(crate) fn open(path: &Path, rotation: Rotation, mode: u32) -> io::Result<Self> {
        if let Some(directory) = path.parent() {
            fs::create_dir_all(directory)?;
        }
        let file = append(path, mode)?;
        Ok(Self {
            path: path.to_owned(),
            rotation,
            file,
            mode,
        })
    }

    /// Writes whole lines, into a new file if they do not fit into this one.
    pub(crate) fn write(&mut self, line: &[u8]) -> io::Result<()> {
        let mut open = self.file.metadata()?;
        // Another program may have moved, deleted or truncated it.
        let is_same = |named: fs::Metadata| (named.dev(), named.ino()) == (open.dev(), open.ino());
        if !self.path.metadata().is_ok_and(is_same) {
            self.file = append(&self.path, self.mode)?;
            open = self.file.metadata()?;
        }
        let mut size = open.len();
        let is_full = size > 0 && size + line.len() as u64 > self.rotation.bytes_max();
        // A link such as /dev/stdout must keep its name.
        if is_full && self.path.symlink_metadata()?.is_file() {
            self.rotate()?;
            size = 0;
        }
        self.file.write_all(line).inspect_err(|_| {
            // Half a line would spoil the next one.
            let _ = self.file.set_len(size);
        })
    }

    fn rotate(&mut self) -> io::Result<()> {
        let names = Names::of(&self.path);
        let zone = match self.rotation.local_time {
            true => TimeZone::system(),
            false => TimeZone::UTC,
        };
        let mut time = Timestamp::now();
        let mut rotated = names.at(time.to_zoned(zone.clone()).datetime());
        // Two rotations in one millisecond need distinct names.
        while rotated.exists() {
            time += SignedDuration::from_millis(1);
            rotated = names.at(time.to_zoned(zone.clone()).datetime());
        }
        fs::rename(&self.path, &rotated)?;
        self.file = append(&self.path, self.mode)?;
        let rotation = self.rotation;
        // Runs in the background; failures are retried at the next rotation.
        let cleanup = thread::Builder::new().spawn(move || clean_up(&names, &rotation));
        drop(cleanup);
        Ok(())
    }
}

fn append(path: &Path, mode: u32) -> io::Result<File> {
    File::options()
        .create(true)
        .append(true)
        .mode(mode)
        .open(path)
}

/// The naming scheme of rotated files.
struct Names {
    directory: PathBuf,
    /// The part of a rotated file's name before the timestamp.
    begin: String,
    /// The extension after the timestamp, with its dot.
    end: String,
}

impl Names {
    fn of(path: &Path) -> Self {
        let text = |part: Option<&OsStr>| part.map(|part| part.to_string_lossy().into_owned());
        let end = text(path.extension()).map_or_else(String::new, |end| format!(".{end}"));
        Self {
            directory: path.parent().unwrap_or(Path::new("")).to_owned(),
            begin: format!("{}-", text(path.file_stem()).unwrap_or_default()),
            end,
        }
    }

    fn at(&self, time: DateTime) -> PathBuf {
        let time = time.strftime(TIME);
        let name = format!("{}{time}{}", self.begin, self.end);
        self.directory.join(name)
    }

    /// Parses the timestamp in a rotated file's name, compressed or not.
    fn time(&self, name: &str) -> Option<DateTime> {
        let name = name.strip_suffix(COMPRESSED).unwrap_or(name);
        let time = name.strip_prefix(&self.begin)?.strip_suffix(&self.end)?;
        DateTime::strptime(TIME, time).ok()
    }

    /// Lists the rotated files, newest first.
    fn list(&self) -> io::Result<Vec<(DateTime, PathBuf)>> {
        let directory = match self.directory.as_os_str().is_empty() {
            true => Path::new("."),
            false => &self.directory,
        };
        let mut files = Vec::new();
        for entry in fs::read_dir(directory)? {
            let entry = entry?;
            if let Some(time) = self.time(&entry.file_name().to_string_lossy()) {
                files.push((time, entry.path()));
            }
        }
        files.sort_by(|(a, _), (b, _)| b.cmp(a));
        Ok(files)
    }
}

/// Removes surplus and expired files, and compresses the rest if configured.
fn clean_up(names: &Names, rotation: &Rotation) {
    let Ok(files) = names.list() else {
        return;
    };
    let zone = match rotation.local_time {
        true => TimeZone::system(),
        false => TimeZone::UTC,
    };
    let now = Timestamp::now().to_zoned(zone).datetime();
    let hours = i64::try_from(rotation.days.saturating_mul(24)).unwrap_or(i64::MAX / 3600);
    let oldest = now.saturating_sub(SignedDuration::from_hours(hours.min(i64::MAX / 3600)));
    for (at, (time, path)) in files.iter().enumerate() {
        let is_too_much = rotation.backups > 0 && at >= rotation.backups;
        let is_too_old = rotation.days > 0 && *time < oldest;
        if is_too_much || is_too_old {
            // It may be gone already.
            let _ = fs::remove_file(path);
        } else if rotation.compress && !path.to_string_lossy().ends_with(COMPRESSED) {
            // A file that cannot be compressed is kept as it is.
            let _ = compress(path);
        }
    }
}

fn compress(path: &Path) -> io::Result<()> {
    let compressed = PathBuf::from(format!("{}{COMPRESSED}", path.display()));
    let written = write_compressed(path, &compressed);
    match written {
        Ok(()) => fs::remove_file(path),
        Err(error) => {
            // Removes the partial output.
            let _ = fs::remove_file(&compressed);
            Err(error)
        }
    }
}

fn write_compressed(path: &Path, compressed: &Path) -> io::Result<()> {
    let mut from = File::open(path)?;
    let to = File::create(compressed)?;
    to.set_permissions(from.metadata()?.permissions())?;
    let mut to = GzEncoder::new(to, Compression::default());
    io::copy(&mut from, &mut to)?;
    to.finish()?.sync_all()
}
