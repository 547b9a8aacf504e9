//! Private files and directories that survive a power cut.
//!
//! `fsync` of a file covers its content, not its name: a created, renamed or removed name is durable only
//! after `fsync` of the directory that holds it.

use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind, Read, Write as _};
use std::os::unix::fs::{
    DirBuilderExt as _, FileTypeExt as _, MetadataExt as _, OpenOptionsExt as _,
    PermissionsExt as _,
};
use std::path::Path;

/// The directory that holds `path`; `.` for a relative path of one component.
#[must_use]
pub fn parent(path: &Path) -> &Path {
    match path.parent() {
        Some(parent) if parent.as_os_str().is_empty() => Path::new("."),
        Some(parent) => parent,
        None => path,
    }
}

/// Reads all of a file or stream of settings, which may have up to 256 KiB.
///
/// # Errors
/// [`io::ErrorKind::FileTooLarge`], or it cannot be read.
pub fn read_settings(source: impl Read) -> io::Result<Vec<u8>> {
    read_below(source, 256 << 10, "the file must be smaller than 256 KiB")
}

/// As [`fs::read`], for a file that a user names, such as one of certificates or manifests. It may have up to 32 MiB.
///
/// # Errors
/// As [`read_settings`].
pub fn read(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    read_below(
        File::open(path)?,
        32 << 20,
        "the file must be smaller than 32 MiB",
    )
}

/// As [`read`], for UTF-8.
///
/// # Errors
/// As [`read_settings`], or it is not UTF-8.
pub fn read_to_string(path: impl AsRef<Path>) -> io::Result<String> {
    io::read_to_string(read(path)?.as_slice())
}

/// Checks a file that a library reads by its path against the limit of [`read`]. A pipe passes.
///
/// # Errors
/// [`io::ErrorKind::FileTooLarge`], or it cannot be examined.
pub fn check_size(path: &Path) -> io::Result<()> {
    match fs::metadata(path)?.file_type().is_fifo() {
        true => Ok(()),
        false => read(path).map(drop),
    }
}

fn read_below(source: impl Read, limit: u64, refusal: &'static str) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    Below(source.take(limit), refusal).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// A reader that fails with [`io::ErrorKind::FileTooLarge`] and this text where [`io::Take`] would end in silence.
pub struct Below<R>(pub io::Take<R>, pub &'static str);

impl<R: Read> Read for Below<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self.0.limit() {
            0 => Err(io::Error::new(ErrorKind::FileTooLarge, self.1)),
            _ => self.0.read(buffer),
        }
    }
}

/// Fails unless `bytes` fit into a directory and leave room for others: 512 MiB, which a store needs for its WAL, or else
/// half of the file system.
///
/// # Errors
/// [`io::ErrorKind::StorageFull`], or the directory cannot be examined.
pub fn check_room(directory: &Path, bytes: u64) -> io::Result<()> {
    let disk = rustix::fs::statvfs(directory)?;
    let kept = (disk.f_blocks * disk.f_frsize / 2).min(512 << 20);
    // Some network file systems report no size.
    if disk.f_blocks == 0 || disk.f_bavail * disk.f_frsize >= kept + bytes {
        return Ok(());
    }
    let text = format!(
        "less than {} MiB are free",
        (kept + bytes).div_ceil(1 << 20)
    );
    Err(io::Error::new(io::ErrorKind::StorageFull, text))
}

/// Makes the content of a file, or the names in a directory, durable.
///
/// # Errors
/// It cannot be opened or synced.
pub fn sync(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// Makes the name of `path` durable. Does nothing where that is impossible: in a directory that this user
/// may not read, or on a file system that does not sync directories.
///
/// # Errors
/// The sync fails.
pub fn sync_name(path: &Path) -> io::Result<()> {
    use ErrorKind::{InvalidInput, PermissionDenied, ReadOnlyFilesystem, Unsupported};
    sync(parent(path)).or_else(|error| match error.kind() {
        PermissionDenied | InvalidInput | Unsupported | ReadOnlyFilesystem => Ok(()),
        _ => Err(error),
    })
}

/// Makes the names of `path` and of all its ancestors on the same file system durable. For directories
/// that another program may have just created.
///
/// # Errors
/// The path does not exist, or a sync fails.
pub fn sync_ancestors(path: &Path) -> io::Result<()> {
    let path = path.canonicalize()?;
    let device = fs::metadata(&path)?.dev();
    for (name, parent) in path.ancestors().zip(path.ancestors().skip(1)) {
        if fs::metadata(parent)?.dev() != device {
            break;
        }
        sync_name(name)?;
    }
    Ok(())
}

/// Creates a directory and its missing ancestors with mode 0700, durably. Existing ones are left as they are.
///
/// # Errors
/// One cannot be created or synced.
pub fn create_private_dir(path: &Path) -> io::Result<()> {
    let missing = missing_ancestors(path);
    DirBuilder::new().recursive(true).mode(0o700).create(path)?;
    missing.into_iter().try_for_each(sync_name)
}

/// `path` and those of its ancestors that do not exist, innermost first.
#[must_use]
pub fn missing_ancestors(path: &Path) -> Vec<&Path> {
    let is_missing = |path: &&Path| !path.as_os_str().is_empty() && !path.exists();
    path.ancestors().take_while(is_missing).collect()
}

/// Whether a write must survive a power cut.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// It is on the disk when the call returns.
    Synced,
    /// For a file that means nothing after a reboot, or is written again.
    Cached,
}

/// As [`replace`], with mode 0600 and durably.
///
/// # Errors
/// As [`replace`].
pub fn write_private(path: &Path, content: &[u8]) -> io::Result<()> {
    replace(path, content, 0o600, Durability::Synced)
}

/// Creates or replaces a file atomically, by way of `<path>.new`. That name is fixed, so that crashes do not pile up
/// temporary files; a path must therefore have one writer at a time. The umask does not apply to `mode`.
///
/// # Errors
/// It cannot be written; the old content stays then.
pub fn replace(path: &Path, content: &[u8], mode: u32, durability: Durability) -> io::Result<()> {
    let mut temporary = path.as_os_str().to_owned();
    temporary.push(".new");
    // A leftover of a crash may have a wider mode than a new file.
    match fs::remove_file(&temporary) {
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let mut options = File::options();
    options.write(true).create_new(true).mode(mode);
    let mut file = options.open(&temporary)?;
    if file.metadata()?.mode() & mode != mode {
        file.set_permissions(fs::Permissions::from_mode(mode))?;
    }
    file.write_all(content)?;
    if durability == Durability::Cached {
        return fs::rename(&temporary, path);
    }
    file.sync_all()?;
    fs::rename(&temporary, path)?;
    sync_name(path)
}

#[cfg(test)]
mod tests;
