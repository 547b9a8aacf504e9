//! Examines, copies and replaces pintle binaries.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::Context as _;
use sha2::{Digest as _, Sha256};
use tempfile::TempPath;

use crate::state::release::Release;

const ELF_MAGIC: &[u8] = b"\x7fELF";
/// The offsets of an ELF file's word size, byte order and machine.
const ARCHITECTURE: [usize; 4] = [4, 5, 18, 19];

/// Why a file is no binary to upgrade to.
#[derive(Debug, thiserror::Error)]
pub(super) enum Unusable {
    #[error(
        "it is built for another architecture than this machine's {}",
        gocompat::runtime::arch()
    )]
    Architecture,
    #[error("it does not run on this machine: {0}")]
    DoesNotRun(String),
    #[error("it is not a pintle binary")]
    NotPintle,
}

/// Copies a binary into the directory of `executable`, with the owner and the mode of that. So what is checked is what
/// gets installed, and a full disk shows before anything changes.
pub(super) fn stage(source: &Path, executable: &Path) -> anyhow::Result<TempPath> {
    let mut input =
        File::open(source).with_context(|| format!("failed to read {}", source.display()))?;
    let directory = osutil::fs::parent(executable);
    let mut copy = || {
        let mut file = tempfile::Builder::new()
            .prefix(".pintle-")
            .tempfile_in(directory)?;
        io::copy(&mut input, &mut file)?;
        let present = fs::metadata(executable).ok();
        if let Some(present) = &present {
            std::os::unix::fs::fchown(&file, Some(present.uid()), Some(present.gid()))?;
        }
        file.as_file().set_permissions(fs::Permissions::from_mode(
            present.map_or(0o755, |it| it.mode()),
        ))?;
        file.as_file().sync_all()?;
        io::Result::Ok(file.into_temp_path())
    };
    copy().with_context(|| {
        format!(
            "failed to copy {} into {}",
            source.display(),
            directory.display()
        )
    })
}

/// Gives a staged binary its name, durably. Processes keep running the one that it replaces.
pub(super) fn install(staged: TempPath, path: &Path) -> anyhow::Result<()> {
    let installed = staged
        .persist(path)
        .map_err(io::Error::from)
        .and_then(|()| osutil::fs::sync_name(path));
    installed.with_context(|| format!("failed to write {}", path.display()))
}

/// Runs a binary to learn its release.
pub(super) fn release(path: &Path) -> Result<Release, Unusable> {
    if let (Some(own), Some(its)) = (
        architecture(Path::new("/proc/self/exe")),
        architecture(path),
    ) && own != its
    {
        return Err(Unusable::Architecture);
    }
    let output = Command::new(path)
        .arg0("pintle")
        .arg("--version")
        .stdin(Stdio::null())
        .output();
    let output = output.map_err(|error| Unusable::DoesNotRun(error.to_string()))?;
    if !output.status.success() {
        let errors = String::from_utf8_lossy(&output.stderr);
        return Err(Unusable::DoesNotRun(format!(
            "{} {:.300}",
            output.status,
            errors.trim()
        )));
    }
    let text = String::from_utf8_lossy(&output.stdout);
    text.trim()
        .strip_prefix("pintle ")
        .and_then(|it| it.parse().ok())
        .ok_or(Unusable::NotPintle)
}

/// Whether two files have the same content.
pub(super) fn are_equal(one: &Path, other: &Path) -> anyhow::Result<bool> {
    Ok(fs::metadata(one)?.len() == fs::metadata(other)?.len() && digest(one)? == digest(other)?)
}

/// The SHA-256 of a file, in hexadecimal.
fn digest(path: &Path) -> anyhow::Result<String> {
    let mut digest = Sha256::new();
    let read = File::open(path).and_then(|mut file| io::copy(&mut file, &mut digest));
    read.with_context(|| format!("failed to read {}", path.display()))?;
    Ok(format!("{:x}", digest.finalize()))
}

/// `None` unless it is an ELF file.
fn architecture(path: &Path) -> Option<[u8; 4]> {
    let mut header = [0; 20];
    File::open(path).ok()?.read_exact(&mut header).ok()?;
    header
        .starts_with(ELF_MAGIC)
        .then(|| ARCHITECTURE.map(|offset| header[offset]))
}

#[test]
fn other_files_are_refused() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("pintle");
    let mut header = vec![0; 64];
    File::open("/proc/self/exe")
        .unwrap()
        .read_exact(&mut header)
        .unwrap();
    header[18] ^= 0xff;
    fs::write(&path, header).unwrap();
    assert!(matches!(release(&path), Err(Unusable::Architecture)));
    assert!(matches!(
        release(Path::new("/bin/true")),
        Err(Unusable::NotPintle)
    ));
    assert!(matches!(
        release(Path::new("/bin/false")),
        Err(Unusable::DoesNotRun(_))
    ));
}
