//! The host's side of new mounts. A path that is missing becomes a directory, as with Docker.

use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::Context;

use super::state::Mount;
use super::{mounts, note};
use crate::host::caller::Caller;

/// The directories that were created for mounts. Dropping it removes those that are still empty.
pub(super) struct MountSources(Vec<PathBuf>);

impl MountSources {
    pub(super) fn prepare<'a>(
        wanted: impl Iterator<Item = &'a Mount>,
        state_dir: &Path,
    ) -> anyhow::Result<Self> {
        let mut created = Self(Vec::new());
        for mount in wanted {
            mounts::check(mount)?;
            mounts::check_source(mount, state_dir)?;
            let missing: Vec<&Path> = mount
                .host_path
                .ancestors()
                .take_while(|it| !it.exists())
                .collect();
            for directory in missing.into_iter().rev() {
                create(directory)
                    .with_context(|| format!("failed to create {}", directory.display()))?;
                note(&format!(
                    "Created the directory {} for a mount.",
                    directory.display()
                ));
                created.0.push(directory.to_owned());
            }
        }
        Ok(created)
    }

    pub(super) fn keep(mut self) {
        self.0.clear();
    }
}

impl Drop for MountSources {
    fn drop(&mut self) {
        for directory in self.0.iter().rev() {
            // It stays if something was written to it.
            let _ = fs::remove_dir(directory);
        }
    }
}

/// The directory belongs to the user behind sudo, if that user may create it.
fn create(directory: &Path) -> io::Result<()> {
    match Caller::get().map(|caller| caller.run(|| fs::create_dir(directory))) {
        Some(Ok(Ok(()))) => Ok(()),
        _ => fs::create_dir(directory),
    }
}
