//! A log file that is rotated by size: `audit.log` becomes `audit-2026-01-02T15-04-05.000.log`, then `….log.gz`.
//!
//! Log shippers know these names from etcd and Kubernetes, so the rotation is done here and not by a crate.

use std::fs::{self, DirBuilder, File};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::thread::JoinHandle;

use flate2::Compression;
use flate2::write::GzEncoder;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

const TIME_FORMAT: &str = "%Y-%m-%dT%H-%M-%S%.3f";

/// The limits of a log; 0 means none.
#[derive(Clone, Copy)]
pub struct Rotation {
    /// The size at which the file is rotated.
    pub max_bytes: u64,
    /// How long a rotated file is kept.
    pub max_days: u32,
    /// How many rotated files are kept.
    pub max_backups: usize,
    /// Whether rotated files are compressed.
    pub compress: bool,
    /// Whether their names have the local time instead of UTC.
    pub local_time: bool,
}

impl Rotation {
    fn zone(self) -> TimeZone {
        match self.local_time {
            true => TimeZone::system(),
            false => TimeZone::UTC,
        }
    }
}

/// An open log. Dropping it waits until the rotated files are cleaned up.
pub struct LogFile {
    path: PathBuf,
    file: File,
    mode: u32,
    rotation: Rotation,
    /// The time in the name of the last rotated file.
    rotated: Timestamp,
    /// The thread that deletes and compresses rotated files.
    cleanup: Option<JoinHandle<()>>,
}

impl LogFile {
    /// Opens the log for appending. New files get `mode`, and new directories are open to those who may read them.
    ///
    /// # Errors
    /// The file or its directory cannot be created or opened.
    pub fn open(path: &Path, rotation: Rotation, mode: u32) -> io::Result<Self> {
        let mut log = Self {
            path: path.to_owned(),
            file: open(path, mode)?,
            mode,
            rotation,
            rotated: Timestamp::UNIX_EPOCH,
            cleanup: None,
        };
        log.start_cleanup();
        Ok(log)
    }

    /// Appends whole lines, to a new file if this one would exceed its size.
    ///
    /// # Errors
    /// The file cannot be rotated or written; none of the lines is in it then.
    pub fn append(&mut self, lines: &[u8]) -> io::Result<()> {
        // logrotate may have moved, deleted or truncated the file.
        let mut held = self.file.metadata()?;
        let is_same = |named: fs::Metadata| (named.dev(), named.ino()) == (held.dev(), held.ino());
        if !self.path.metadata().is_ok_and(is_same) {
            self.file = open(&self.path, self.mode)?;
            held = self.file.metadata()?;
        }
        let (mut size, max) = (held.len(), self.rotation.max_bytes);
        let is_full = max > 0 && size > 0 && size + lines.len() as u64 > max;
        // A link such as /dev/stdout must keep its name.
        if is_full && self.path.symlink_metadata()?.is_file() {
            self.rotate()?;
            size = 0;
        }
        self.file.write_all(lines).inspect_err(|_| {
            // On a full disk, half a line would spoil the next one, too.
            let _ = self.file.set_len(size);
        })
    }

    fn rotate(&mut self) -> io::Result<()> {
        // Two rotations in one millisecond need distinct names.
        self.rotated = Timestamp::now().max(self.rotated + SignedDuration::from_millis(1));
        let time = self.rotation.zone().to_datetime(self.rotated);
        let (stem, extension) = split(&self.path);
        let name = format!("{stem}-{}{extension}", time.strftime(TIME_FORMAT));
        fs::rename(&self.path, self.path.with_file_name(name))?;
        self.file = open(&self.path, self.mode)?;
        self.start_cleanup();
        Ok(())
    }

    /// What fails here is tried again at the next rotation.
    fn start_cleanup(&mut self) {
        let (previous, path, rotation) = (self.cleanup.take(), self.path.clone(), self.rotation);
        let thread = std::thread::Builder::new().spawn(move || {
            drop(previous.map(JoinHandle::join));
            if let Err(error) = clean_up(&path, rotation) {
                tracing::warn!(path = %path.display(), %error, "failed to clean up rotated logs");
            }
        });
        self.cleanup = thread.ok();
    }
}

impl Drop for LogFile {
    fn drop(&mut self) {
        drop(self.cleanup.take().map(JoinHandle::join));
    }
}

fn open(path: &Path, mode: u32) -> io::Result<File> {
    let searchable = mode | ((mode & 0o444) >> 2);
    let mut builder = DirBuilder::new();
    builder.recursive(true).mode(searchable);
    builder.create(crate::fs::parent(path))?;
    let mut options = File::options();
    options.create(true).append(true).mode(mode).open(path)
}

/// Returns a file's name before its last dot, and from there.
fn split(path: &Path) -> (String, String) {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let (stem, extension) = name.split_at(name.rfind('.').unwrap_or(name.len()));
    (stem.to_owned(), extension.to_owned())
}

fn clean_up(path: &Path, rotation: Rotation) -> io::Result<()> {
    let (stem, extension) = split(path);
    let zone = rotation.zone();
    let time_of = |name: &str| {
        let name = name.strip_suffix(".gz").unwrap_or(name);
        let time = name.strip_prefix(&stem)?.strip_prefix('-')?;
        let time = DateTime::strptime(TIME_FORMAT, time.strip_suffix(&extension)?).ok()?;
        zone.to_timestamp(time).ok()
    };
    let mut backups = Vec::new();
    for entry in fs::read_dir(crate::fs::parent(path))? {
        let entry = entry?;
        let time = time_of(&entry.file_name().to_string_lossy());
        backups.extend(time.map(|time| (time, entry.path())));
    }
    // Newest first. An interrupted compression left both forms, of which the plain one is whole.
    backups.sort_by(|a, b| b.0.cmp(&a.0).then_with(|| a.1.cmp(&b.1)));
    backups.dedup_by_key(|backup| backup.0);
    let max_age = SignedDuration::from_hours(24 * i64::from(rotation.max_days));
    // A compression that fails on a full disk must not keep the older files from being deleted.
    let mut outcome = Ok(());
    for (position, (time, path)) in backups.iter().enumerate() {
        let is_old = rotation.max_days > 0 && Timestamp::now().duration_since(*time) > max_age;
        if is_old || (1..=position).contains(&rotation.max_backups) {
            outcome = outcome.and(fs::remove_file(path));
        } else if rotation.compress && path.extension().is_none_or(|it| it != "gz") {
            outcome = outcome.and(compress(path));
        }
    }
    outcome
}

fn compress(path: &Path) -> io::Result<()> {
    let mut target = path.as_os_str().to_owned();
    target.push(".gz");
    let write = || -> io::Result<()> {
        let mut plain = File::open(path)?;
        let file = open(Path::new(&target), 0o600)?;
        file.set_len(0)?;
        file.set_permissions(plain.metadata()?.permissions())?;
        let mut encoder = GzEncoder::new(file, Compression::default());
        io::copy(&mut plain, &mut encoder)?;
        encoder.finish()?.sync_all()
    };
    write().inspect_err(|_| drop(fs::remove_file(&target)))?;
    fs::remove_file(path)
}

#[test]
fn rotation_keeps_the_newest_files_and_touches_no_others() {
    let directory = tempfile::tempdir().unwrap();
    let file = |name: &str| directory.path().join(name);
    let expired = file("audit-2001-02-03T04-05-06.007.log");
    for path in [&expired, &file("audit-notes.log")] {
        fs::write(path, "notes").unwrap();
    }
    let rotation = Rotation {
        max_bytes: 4,
        max_days: 1,
        max_backups: 2,
        compress: true,
        local_time: true,
    };
    let reopen = || LogFile::open(&file("audit.log"), rotation, 0o600).unwrap();
    drop(reopen());
    assert!(!expired.exists());
    let mut log = reopen();
    for line in ["a\n", "b\n", "c\n", "d\n", "too long\n", "e\n"] {
        log.append(line.as_bytes()).unwrap();
    }
    drop(log);
    reopen().append(b"f\n").unwrap();
    let entries = fs::read_dir(directory.path()).unwrap();
    let mut paths: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    let contents = paths.iter().map(|path| {
        let file = File::open(path).unwrap();
        match path.extension().unwrap() == "gz" {
            true => io::read_to_string(flate2::read::GzDecoder::new(file)).unwrap(),
            false => io::read_to_string(file).unwrap(),
        }
    });
    let contents: Vec<String> = contents.collect();
    assert_eq!(contents, ["c\nd\n", "too long\n", "notes", "e\nf\n"]);
    assert!(paths[0].to_str().unwrap().ends_with(".log.gz"));
}
