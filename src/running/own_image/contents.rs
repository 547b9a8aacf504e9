//! The root file system of `pintle image self`: this binary, its loader and libraries, and a symlink for each role.
//!
//! The layer is reproducible: entries are sorted, and have no owner or time.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Seek as _, Write};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, ensure};
use tar::{Builder, EntryType, Header};

use crate::running::roles;

/// The running binary, even if its file has been replaced.
const EXECUTABLE: &str = "/proc/self/exe";
/// kubeadm's kube-proxy DaemonSet names this directory.
pub(super) const BIN: &str = "/usr/local/bin";
/// What glibc before 2.34 loads to resolve host names.
const RESOLVERS: [&str; 3] = ["libnss_files.so.2", "libnss_dns.so.2", "libresolv.so.2"];
const TEXTS: [(&str, &str); 3] = [
    ("/etc/group", "root:x:0:\n"),
    ("/etc/nsswitch.conf", "hosts: files dns\n"),
    ("/etc/passwd", "root:x:0:0:root:/:/sbin/nologin\n"),
];

/// The entries of the layer, by absolute path.
pub(super) struct Contents {
    entries: BTreeMap<PathBuf, Entry>,
    /// The directories of the libraries, for `LD_LIBRARY_PATH`: the image has no `ld.so.cache`.
    pub(super) library_path: String,
}

enum Entry {
    Directory(u32),
    Program(File),
    Text(&'static str),
    Symlink(&'static str),
}

impl Contents {
    /// Opens the files, so that every [`Self::write`] produces the same bytes.
    pub(super) fn find() -> anyhow::Result<Self> {
        let open = |path: &Path| {
            let file = File::open(path).map(Entry::Program);
            file.with_context(|| format!("failed to open {}", path.display()))
        };
        let mut entries = BTreeMap::from([
            (Path::new(BIN).join("pintle"), open(Path::new(EXECUTABLE))?),
            ("/tmp".into(), Entry::Directory(0o1777)),
        ]);
        entries.extend(TEXTS.map(|(path, text)| (path.into(), Entry::Text(text))));
        for role in &roles::ALL {
            entries.insert(Path::new(BIN).join(role.name()), Entry::Symlink("pintle"));
        }
        let mut directories = BTreeSet::new();
        for library in libraries()? {
            directories.extend(library.parent().map(|dir| dir.display().to_string()));
            let entry = open(&library)?;
            entries.insert(library, entry);
        }
        let parents = entries.keys().flat_map(|path| path.ancestors().skip(1));
        let parents: Vec<PathBuf> = parents
            .filter(|it| it.parent().is_some())
            .map(Into::into)
            .collect();
        for parent in parents {
            entries.entry(parent).or_insert(Entry::Directory(0o755));
        }
        let library_path = Vec::from_iter(directories).join(":");
        Ok(Self {
            entries,
            library_path,
        })
    }

    /// Writes the layer as an uncompressed tar archive.
    pub(super) fn write(&self, out: impl Write) -> io::Result<()> {
        let mut layer = Builder::new(out);
        for (path, entry) in &self.entries {
            let path = path.strip_prefix("/").unwrap_or(path);
            match entry {
                Entry::Directory(mode) => layer.append_data(
                    &mut header(EntryType::Directory, *mode, 0),
                    path,
                    io::empty(),
                ),
                Entry::Program(file) => {
                    let mut file: &File = file;
                    file.rewind()?;
                    layer.append_data(
                        &mut header(EntryType::Regular, 0o755, file.metadata()?.len()),
                        path,
                        file,
                    )
                }
                Entry::Text(text) => layer.append_data(
                    &mut header(EntryType::Regular, 0o644, text.len() as u64),
                    path,
                    text.as_bytes(),
                ),
                Entry::Symlink(target) => {
                    layer.append_link(&mut header(EntryType::Symlink, 0o777, 0), path, target)
                }
            }?;
        }
        layer.finish()
    }
}

/// A tar header that belongs to root and has no time.
pub(super) fn header(kind: EntryType, mode: u32, size: u64) -> Header {
    let mut header = Header::new_gnu();
    header.set_entry_type(kind);
    header.set_mode(mode);
    header.set_size(size);
    header.set_uid(0);
    header.set_gid(0);
    header.set_mtime(0);
    header
}

/// The loader and the shared libraries, by the paths under which the loader finds them; none for a static binary.
fn libraries() -> anyhow::Result<Vec<PathBuf>> {
    // glibc's loader lists them and exits, as for ldd. Any other binary only prints its version.
    let mut command = Command::new(EXECUTABLE);
    command
        .arg("--version")
        .env("LD_TRACE_LOADED_OBJECTS", "1")
        .env_remove("LD_PRELOAD");
    let listing = command
        .output()
        .context("failed to list the shared libraries")?;
    let mut found = parse(&String::from_utf8_lossy(&listing.stdout));
    let is_dynamic = fs::read_to_string("/proc/self/maps").is_ok_and(|maps| maps.contains("/ld-"));
    ensure!(
        !found.is_empty() || !is_dynamic,
        "failed to list the shared libraries: use a binary that is linked with glibc, or statically"
    );
    if let Some(libc) = found
        .iter()
        .find(|path| path.ends_with("libc.so.6"))
        .cloned()
    {
        found.extend(
            RESOLVERS
                .iter()
                .map(|name| libc.with_file_name(name))
                .filter(|path| path.exists()),
        );
    }
    Ok(found)
}

/// Takes the paths from lines of the forms `NAME => PATH (ADDRESS)` and `PATH (ADDRESS)`, and resolves `..` in them.
fn parse(listing: &str) -> Vec<PathBuf> {
    let entries = listing
        .lines()
        .filter_map(|line| line.trim().rsplit_once(" (0x"));
    let paths = entries.flat_map(|(entry, _)| entry.split(" => "));
    let clean = |path: &str| {
        let mut clean = PathBuf::new();
        for component in Path::new(path).components() {
            match component {
                std::path::Component::ParentDir => drop(clean.pop()),
                other => clean.push(other),
            }
        }
        clean
    };
    paths
        .filter(|path| path.starts_with('/'))
        .map(clean)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_loaders_listing_yields_absolute_paths() {
        let listing = "\tlinux-vdso.so.1 (0x01)\n\tlibm.so.6 => /opt/a b/bin/../lib/libm.so.6 (0x02)\n\
            \t/lib64/ld.so.2 => /usr/lib/ld.so.2 (0x03)\npintle 0.1.0\n";
        let expected = [
            "/opt/a b/lib/libm.so.6",
            "/lib64/ld.so.2",
            "/usr/lib/ld.so.2",
        ];
        assert_eq!(parse(listing), expected.map(PathBuf::from));
    }
}
