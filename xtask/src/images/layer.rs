//! Image layers, made of literal files and of this machine's programs.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context as _;
use tar::{EntryType, Header};

use super::Blob;

/// The content of a layer. Paths are relative to the image's root, root owns every entry, and a later entry replaces
/// an earlier one of the same path. Missing parent directories are added.
#[derive(Default)]
pub(crate) struct Layer {
    entries: BTreeMap<PathBuf, (Entry, u32)>,
}

enum Entry {
    Directory,
    File(Vec<u8>),
    Symlink(PathBuf),
    Program(PathBuf),
}

impl Layer {
    /// Adds a directory.
    pub(crate) fn directory(self, path: &str, mode: u32) -> Self {
        self.with(path, Entry::Directory, mode)
    }

    /// Adds a regular file.
    pub(crate) fn file(self, path: &str, mode: u32, content: impl Into<Vec<u8>>) -> Self {
        self.with(path, Entry::File(content.into()), mode)
    }

    /// Adds a symbolic link.
    pub(crate) fn symlink(self, path: &str, target: &str) -> Self {
        self.with(path, Entry::Symlink(target.into()), 0o777)
    }

    /// Adds the program `source` of this machine, and the shared libraries that it loads.
    pub(crate) fn program(self, path: &str, mode: u32, source: impl AsRef<Path>) -> Self {
        self.with(path, Entry::Program(source.as_ref().to_owned()), mode)
    }

    /// Reads the programs and writes the tar archive. The same content gives the same digest.
    pub(crate) fn build(mut self) -> anyhow::Result<Blob> {
        self.add_libraries()?;
        self.add_parents();
        let mut archive = tar::Builder::new(Vec::new());
        // The map's order puts each directory before its entries.
        for (path, (entry, mode)) in self.entries {
            append(&mut archive, &path, entry, mode)
                .with_context(|| format!("failed to add {} to a layer", path.display()))?;
        }
        Ok(Blob::new(archive.into_inner()?))
    }

    fn with(mut self, path: &str, entry: Entry, mode: u32) -> Self {
        let path = path.trim_start_matches('/');
        self.entries.insert(path.into(), (entry, mode));
        self
    }

    fn add_libraries(&mut self) -> anyhow::Result<()> {
        let mut all = Vec::new();
        for (entry, _) in self.entries.values() {
            if let Entry::Program(program) = entry {
                all.extend(libraries(program)?);
            }
        }
        for library in all {
            let path = library.trim_start_matches('/').into();
            let entry = (Entry::Program(library.into()), 0o755);
            self.entries.entry(path).or_insert(entry);
        }
        Ok(())
    }

    fn add_parents(&mut self) {
        let parents = self
            .entries
            .keys()
            .flat_map(|path| path.ancestors().skip(1));
        let parents = parents.filter(|parent| !parent.as_os_str().is_empty());
        for parent in parents.map(Path::to_owned).collect::<Vec<_>>() {
            let entry = (Entry::Directory, 0o755);
            self.entries.entry(parent).or_insert(entry);
        }
    }
}

fn append(
    archive: &mut tar::Builder<Vec<u8>>,
    path: &Path,
    entry: Entry,
    mode: u32,
) -> anyhow::Result<()> {
    let mut header = Header::new_gnu();
    header.set_mode(mode);
    header.set_uid(0);
    header.set_gid(0);
    header.set_mtime(0);
    header.set_size(0);
    let (kind, content) = match entry {
        Entry::Directory => (EntryType::Directory, Vec::new()),
        Entry::File(content) => (EntryType::Regular, content),
        Entry::Program(source) => {
            let content = fs::read(&source);
            let content = content.with_context(|| format!("failed to read {}", source.display()));
            (EntryType::Regular, content?)
        }
        Entry::Symlink(target) => {
            header.set_entry_type(EntryType::Symlink);
            return Ok(archive.append_link(&mut header, path, target)?);
        }
    };
    header.set_entry_type(kind);
    header.set_size(content.len() as u64);
    Ok(archive.append_data(&mut header, path, content.as_slice())?)
}

/// The paths of the shared libraries that a program loads, with the dynamic linker.
fn libraries(program: &Path) -> anyhow::Result<Vec<String>> {
    // ldd fails for a static program, and lists nothing.
    let output = Command::new("ldd").arg(program).output();
    let output = output.context("failed to start ldd")?;
    let listing = String::from_utf8_lossy(&output.stdout);
    let words = listing.split_whitespace();
    let paths = words.filter(|word| word.starts_with('/'));
    Ok(paths.map(str::to_owned).collect())
}
