//! Log file rotation by size.
//!
//! `etcd.log` is renamed to `etcd-2026-11-27T07-25-00.123.log`, and a new `etcd.log` is started. Names and retention
//! follow lumberjack, the library that etcd uses.

#[cfg(test)]
mod tests;

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, Write as _};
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
pub(super) struct Rotating {
    path: PathBuf,
    rotation: Rotation,
    file: File,
    size: u64,
}

impl Rotating {
    /// Opens the file for appending, creating it and its directories if needed.
    pub(super) fn open(path: &Path, rotation: Rotation) -> io::Result<Self> {
        if let Some(directory) = path.parent() {
            fs::create_dir_all(directory)?;
        }
        let file = append(path)?;
        let size = file.metadata()?.len();
        Ok(Self {
            path: path.to_owned(),
            rotation,
            file,
            size,
        })
    }

    /// Writes one line, into a new file if it does not fit into this one.
    pub(super) fn write(&mut self, line: &[u8]) -> io::Result<()> {
        let len = line.len() as u64;
        if self.size > 0 && self.size + len > self.rotation.bytes_max() {
            self.rotate()?;
        }
        self.file.write_all(line)?;
        self.size += len;
        Ok(())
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
        self.file = append(&self.path)?;
        self.size = 0;
        let rotation = self.rotation;
        // Runs in the background; failures are retried at the next rotation.
        let cleanup = thread::Builder::new().spawn(move || clean_up(&names, &rotation));
        drop(cleanup);
        Ok(())
    }
}

fn append(path: &Path) -> io::Result<File> {
    File::options().create(true).append(true).open(path)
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
    let mut to = GzEncoder::new(File::create(compressed)?, Compression::default());
    io::copy(&mut from, &mut to)?;
    to.finish()?.sync_all()
}
