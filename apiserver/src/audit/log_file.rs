//! The audit log file and its rotation. Log shippers know Kubernetes' names of rotated files, so the rotation is done
//! here and not by a crate: `audit.log` becomes `audit-2026-01-02T15-04-05.000.log` (UTC), then `….log.gz`.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::thread::JoinHandle;

use flate2::Compression;
use flate2::write::GzEncoder;
use jiff::civil::DateTime;
use jiff::tz::Offset;
use jiff::{SignedDuration, Timestamp};

const TIME_FORMAT: &str = "%Y-%m-%dT%H-%M-%S%.3f";

/// The limits of a log; 0 means none.
#[derive(Clone, Copy)]
pub(super) struct Rotation {
    pub(super) max_bytes: u64,
    pub(super) max_days: u32,
    pub(super) max_backups: usize,
    pub(super) compress: bool,
}

pub(super) struct LogFile {
    path: PathBuf,
    file: File,
    rotation: Rotation,
    /// The time in the name of the last rotated file.
    rotated: Timestamp,
    /// The thread that deletes and compresses rotated files.
    cleanup: Option<JoinHandle<()>>,
}

impl LogFile {
    pub(super) fn open(path: &Path, rotation: Rotation) -> io::Result<Self> {
        let mut log = Self {
            path: path.to_owned(),
            file: open(path)?,
            rotation,
            rotated: Timestamp::UNIX_EPOCH,
            cleanup: None,
        };
        log.start_cleanup()?;
        Ok(log)
    }

    /// Appends a line, to a new file if this one would exceed its size.
    pub(super) fn append(&mut self, line: &[u8]) -> io::Result<()> {
        // The size is read each time, because logrotate may truncate the file. A pipe or a terminal has none.
        let (mut size, max) = (self.file.metadata()?.len(), self.rotation.max_bytes);
        if max > 0 && size > 0 && size + line.len() as u64 > max {
            self.rotate()?;
            size = 0;
        }
        self.file.write_all(line).inspect_err(|_| {
            // On a full disk, half a line would spoil the next one, too.
            let _ = self.file.set_len(size);
        })
    }

    fn rotate(&mut self) -> io::Result<()> {
        self.rotated = Timestamp::now().max(self.rotated + SignedDuration::from_millis(1));
        let (stem, extension) = split(&self.path);
        let name = format!("{stem}-{}{extension}", self.rotated.strftime(TIME_FORMAT));
        match fs::rename(&self.path, self.path.with_file_name(name)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => self.file = open(&self.path)?,
        }
        self.start_cleanup()
    }

    fn start_cleanup(&mut self) -> io::Result<()> {
        let (previous, path, rotation) = (self.cleanup.take(), self.path.clone(), self.rotation);
        self.cleanup = Some(std::thread::Builder::new().spawn(move || {
            drop(previous.map(JoinHandle::join));
            if let Err(error) = clean_up(&path, rotation) {
                tracing::warn!(path = %path.display(), %error, "failed to clean up rotated audit logs");
            }
        })?);
        Ok(())
    }
}

impl Drop for LogFile {
    fn drop(&mut self) {
        drop(self.cleanup.take().map(JoinHandle::join));
    }
}

fn open(path: &Path) -> io::Result<File> {
    let directory = osutil::fs::parent(path);
    let mut builder = DirBuilder::new();
    builder.recursive(true).mode(0o700).create(directory)?;
    let mut options = OpenOptions::new();
    options.create(true).append(true).mode(0o600).open(path)
}

/// Returns a file's name before its last dot, and from there.
fn split(path: &Path) -> (String, String) {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let (stem, extension) = name.split_at(name.rfind('.').unwrap_or(name.len()));
    (stem.to_owned(), extension.to_owned())
}

fn clean_up(path: &Path, rotation: Rotation) -> io::Result<()> {
    let (stem, extension) = split(path);
    let time_of = |name: &str| {
        let name = name.strip_suffix(".gz").unwrap_or(name);
        let time = name.strip_prefix(&stem)?.strip_prefix('-')?;
        let time = DateTime::strptime(TIME_FORMAT, time.strip_suffix(&extension)?).ok()?;
        Offset::UTC.to_timestamp(time).ok()
    };
    let mut backups = Vec::new();
    for entry in fs::read_dir(osutil::fs::parent(path))? {
        let entry = entry?;
        let time = time_of(&entry.file_name().to_string_lossy());
        backups.extend(time.map(|time| (time, entry.path())));
    }
    // Newest first. An interrupted compression left both forms, of which the plain one is whole.
    backups.sort_by(|a, b| b.0.cmp(&a.0).then_with(|| a.1.cmp(&b.1)));
    backups.dedup_by_key(|backup| backup.0);
    let max_age = SignedDuration::from_hours(24 * i64::from(rotation.max_days));
    for (position, (time, path)) in backups.iter().enumerate() {
        let is_old = rotation.max_days > 0 && Timestamp::now().duration_since(*time) > max_age;
        if is_old || (1..=position).contains(&rotation.max_backups) {
            fs::remove_file(path)?;
        } else if rotation.compress && path.extension().is_none_or(|it| it != "gz") {
            compress(path)?;
        }
    }
    Ok(())
}

fn compress(path: &Path) -> io::Result<()> {
    let mut target = path.as_os_str().to_owned();
    target.push(".gz");
    let file = open(Path::new(&target))?;
    file.set_len(0)?;
    let mut encoder = GzEncoder::new(file, Compression::default());
    io::copy(&mut File::open(path)?, &mut encoder)?;
    encoder.finish()?.sync_all()?;
    fs::remove_file(path)
}
