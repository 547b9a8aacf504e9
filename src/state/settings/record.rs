//! The files in the data directory that hold one setting each, as a line of text.

use std::path::Path;
use std::{fs, io};

use anyhow::Context as _;

/// The recorded value, or the default without a file.
pub(super) fn read<T: Default>(
    path: &Path,
    parse: impl FnOnce(&str) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let failed = || format!("failed to read {}", path.display());
    match fs::read_to_string(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(T::default()),
        text => parse(text.with_context(failed)?.trim()).with_context(failed),
    }
}

pub(super) fn write(path: &Path, line: &str) -> anyhow::Result<()> {
    osutil::fs::create_private_dir(osutil::fs::parent(path))
        .and_then(|()| osutil::fs::write_private(path, format!("{line}\n").as_bytes()))
        .with_context(|| format!("failed to write {}", path.display()))
}
