//! The files of a service. Units are world-readable, and all others are for root only.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use super::error::Error;
use super::systemctl;

/// Where an administrator's units are.
pub const UNIT_DIR: &str = "/etc/systemd/system";
/// The directory that is removed with its last file.
const OWN_DIR: &str = "/etc/pintle";

/// A file of the service, and its content; `None` if it does not exist.
pub type File = (PathBuf, Option<Vec<u8>>);

/// The content of a file, if it exists.
pub fn read(path: &Path) -> Result<Option<Vec<u8>>, Error> {
    match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        read => read.map(Some).map_err(Error::io("read", path)),
    }
}

/// The same files as they are now. Writing these undoes the writing of `files`.
pub fn current(files: &[File]) -> Result<Vec<File>, Error> {
    let current = |(path, _): &File| Ok((path.clone(), read(path)?));
    files.iter().map(current).collect()
}

/// Replaces or removes files, and has systemd read them.
pub fn write(files: &[File]) -> Result<(), Error> {
    for (path, content) in files {
        let parent = crate::fs::parent(path);
        let change = || match content {
            Some(content) => {
                fs::create_dir_all(parent)?;
                crate::fs::write_private(path, content)?;
                let mode = if path.starts_with(UNIT_DIR) {
                    0o644
                } else {
                    0o600
                };
                fs::set_permissions(path, Permissions::from_mode(mode))
            }
            None if path.exists() => fs::remove_file(path),
            None => Ok(()),
        };
        change().map_err(Error::io("write", path))?;
        if content.is_none() && parent == Path::new(OWN_DIR) {
            // It stays if the user has files in it.
            let _ = fs::remove_dir(parent);
        }
    }
    systemctl::run(&["daemon-reload"])
}
