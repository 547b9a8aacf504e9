//! `etcdutl snapshot status`: verifies a snapshot and prints its hash, revision, key count and size.

use std::ffi::OsStr;
use std::fs::{self, File, TryLockError};
use std::io::{self, Write};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use snapshots::encryption;
use store::{bolt, snapshot};
use tempfile::NamedTempFile;

use super::command::Command;
use super::printer::{self, Format};
use super::text;
use crate::exit::{self, Done, Failure};
use crate::flag::{Flag, Kind, Parsed};

/// The retry interval for a file lock that another process holds, as in bbolt.
const LOCK_RETRY: Duration = Duration::from_millis(50);

pub(super) const IDENTITY: Flag = Flag::new(
    "identity",
    Kind::Text,
    "",
    "File with the age private key of an encrypted snapshot (not in etcd)",
);

pub(super) const COMMAND: Command = Command {
    name: "status",
    synopsis: "status <filename>",
    summary: "Prints a snapshot's hash, revision, key count and size",
    flags: &[IDENTITY],
    required: &[],
    argument_count: None,
    children: &[],
    run: Some(run),
};

fn run(parsed: &Parsed, out: &mut dyn Write, _: &mut dyn Write) -> Done {
    let [file] = parsed.args.as_slice() else {
        return Err(Failure::args(
            "snapshot status requires exactly one argument",
        ));
    };
    let path = Path::new(OsStr::from_bytes(file));
    check_exists(path)?;
    let format = Format::parse(&text(parsed, "write-out"))?;
    let _lock = lock(path, parsed.duration("timeout"))?;
    let plain = decrypt(parsed, path, &std::env::temp_dir())?;
    let path = plain.as_ref().map_or(path, NamedTempFile::path);
    let status = snapshot::status(path).map_err(|error| failure(&error))?;
    printer::status(&status, format, out)
}

/// Decrypts a snapshot into a private file in `directory`, if it is encrypted.
pub(super) fn decrypt(
    parsed: &Parsed,
    path: &Path,
    directory: &Path,
) -> Result<Option<NamedTempFile>, Failure> {
    // The caller reports a file that cannot be read.
    let Ok(mut file) = File::open(path) else {
        return Ok(None);
    };
    if !encryption::is_encrypted(&mut file).unwrap_or(false) {
        return Ok(None);
    }
    let identity = Some(Path::new(OsStr::from_bytes(parsed.text("identity"))));
    let identity = identity.filter(|it| !it.as_os_str().is_empty());
    let copy = || {
        let mut content = encryption::read(file, identity)?;
        let mut plain = NamedTempFile::new_in(directory)?;
        match io::copy(&mut content, &mut plain) {
            Ok(_) => Ok(Some(plain)),
            Err(why)
                if why.raw_os_error().is_none() && why.kind() != io::ErrorKind::StorageFull =>
            {
                Err(encryption::Error::Damaged)
            }
            Err(why) => Err(why.into()),
        }
    };
    copy().map_err(|why| {
        let cause = std::error::Error::source(&why).map(|it| format!(": {it}"));
        let text = format!("failed to decrypt {}: {why}", path.display());
        Failure::new(exit::ERROR, text + &cause.unwrap_or_default())
    })
}

/// Fails if the file does not exist.
pub(super) fn check_exists(path: &Path) -> Done {
    let found = fs::metadata(path).map_err(|error| {
        let text = format!("stat {}: {}", path.display(), dial::os_error(&error));
        Failure::new(exit::ERROR, text)
    });
    found.map(drop)
}

/// Takes a shared lock on the database, which a running etcd holds exclusively. A zero timeout waits forever.
pub(super) fn lock(path: &Path, timeout: Duration) -> Result<File, Failure> {
    lock_by(path, File::open(path), timeout, File::try_lock_shared)
}

/// Takes the file lock exclusively.
pub(super) fn lock_exclusive(path: &Path, timeout: Duration) -> Result<File, Failure> {
    // NFS grants an exclusive lock only on a file that is open for writing.
    let file = File::options().write(true).open(path);
    lock_by(path, file, timeout, File::try_lock)
}

fn lock_by(
    path: &Path,
    file: std::io::Result<File>,
    timeout: Duration,
    take: fn(&File) -> Result<(), TryLockError>,
) -> Result<File, Failure> {
    let failed = |error| {
        let text = format!("open {}: {}", path.display(), dial::os_error(&error));
        Failure::new(exit::ERROR, text)
    };
    let file = file.map_err(failed)?;
    let start = Instant::now();
    loop {
        match take(&file) {
            Ok(()) => return Ok(file),
            Err(TryLockError::Error(error)) => return Err(failed(error)),
            Err(TryLockError::WouldBlock) => {}
        }
        if !timeout.is_zero() && start.elapsed() >= timeout {
            let text = format!("timeout: {} is in use by another process", path.display());
            return Err(Failure::new(exit::ERROR, text));
        }
        thread::sleep(LOCK_RETRY);
    }
}

/// Converts a snapshot error to etcdutl's message.
pub(super) fn failure(error: &snapshot::Error) -> Failure {
    use bolt::Error::Damaged;
    let text = match error {
        snapshot::Error::Bolt(damage @ Damaged { .. }) => {
            format!("snapshot file integrity check failed. 1 errors found.\n{damage}")
        }
        snapshot::Error::Bolt(bolt::Error::Open { path, source }) => {
            format!("open {}: {}", path.display(), dial::os_error(source))
        }
        snapshot::Error::Io {
            action,
            path,
            source,
        } => format!("{action} {}: {}", path.display(), dial::os_error(source)),
        other => other.to_string(),
    };
    Failure::new(exit::ERROR, text)
}
