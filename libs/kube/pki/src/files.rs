//! Certificate and key file I/O: atomic writes, with owner-only permissions.

use std::fs;
use std::io;
use std::path::Path;

use crate::PkiError;

/// Creates a directory and its parents, accessible only to the owner.
pub(crate) fn create_directory(path: &Path) -> Result<(), PkiError> {
    osutil::fs::create_private_dir(path).map_err(PkiError::write(path))
}

/// Reads a file; `None` if it does not exist.
pub(crate) fn read(path: &Path) -> Result<Option<String>, PkiError> {
    match fs::read_to_string(path) {
        Ok(text) => Ok(Some(text)),
        Err(why) if why.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(why) => Err(PkiError::read(path)(why)),
    }
}

/// Replaces a file atomically, and syncs it and its directory.
pub(crate) fn write(path: &Path, text: &str) -> Result<(), PkiError> {
    osutil::fs::write_private(path, text.as_bytes()).map_err(PkiError::write(path))
}
