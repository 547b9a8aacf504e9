//! Packages of any architecture from this machine's APT sources. Nothing is installed, and root is not needed.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context as _, ensure};

use super::binary::Architecture;
use crate::run_quietly;

/// Only its certificates are used, so it needs no OpenSSL.
pub(super) const CERTIFICATES: &str = "ca-certificates";

/// Downloads `packages` with all they depend on, and `alone` without, into `directory`. Returns the files.
pub(super) fn download(
    directory: &Path,
    architecture: Architecture,
    packages: &[&str],
    alone: &[&str],
) -> anyhow::Result<Vec<PathBuf>> {
    let archives = directory.join("cache/archives");
    // It may hold older versions.
    if archives.exists() {
        fs::remove_dir_all(&archives).context("failed to remove the previous downloads")?;
    }
    for partial in [archives.join("partial"), directory.join("lists/partial")] {
        fs::create_dir_all(&partial)
            .with_context(|| format!("failed to create {}", partial.display()))?;
    }
    let (name, at) = (architecture.debian_name(), directory.display());
    let settings = [
        format!("APT::Architecture={name}"),
        format!("APT::Architectures={name}"),
        format!("Dir::State::Lists={at}/lists"),
        format!("Dir::Cache={at}/cache"),
        "Dir::State::status=/dev/null".to_owned(),
        "Debug::NoLocking=true".to_owned(),
    ];
    let install = [
        "install",
        "--yes",
        "--download-only",
        "--no-install-recommends",
    ];
    for arguments in [
        vec!["update"],
        [&install[..], packages].concat(),
        [&["download"][..], alone].concat(),
    ] {
        let mut apt = Command::new("apt-get");
        apt.args(settings.iter().flat_map(|setting| ["-o", setting]));
        run_quietly(apt.args(arguments).current_dir(&archives)).with_context(|| {
            format!("failed to download an image's packages: that needs APT sources with {name}; or pass --no-image")
        })?;
    }
    let mut files = Vec::new();
    for entry in fs::read_dir(&archives)? {
        files.push(entry?.path());
    }
    files.retain(|file| file.extension().is_some_and(|it| it == "deb"));
    files.sort();
    Ok(files)
}

/// Unpacks a package into `root`, through the links to directories that are there. Returns its entry for dpkg's
/// status file, by which scanners and users find the versions.
pub(super) fn unpack(package: &Path, root: &Path) -> anyhow::Result<String> {
    let mut read = Command::new("dpkg-deb");
    read.arg("--fsys-tarfile")
        .arg(package)
        .stdout(Stdio::piped());
    let mut reader = read.spawn().context("failed to start dpkg-deb")?;
    let mut tar = Command::new("tar");
    tar.args(["-xp", "--keep-directory-symlink", "--no-same-owner"])
        .args(["man", "info", "locale"].map(|name| format!("--exclude=./usr/share/{name}")))
        .stdin(reader.stdout.take().context("dpkg-deb has no stdout")?)
        .current_dir(root);
    let unpacked = run_quietly(&mut tar);
    // It holds the pipe open.
    drop(tar);
    let status = reader.wait()?;
    unpacked?;
    ensure!(status.success(), "failed to read {}", package.display());
    let mut show = Command::new("dpkg-deb");
    show.arg("--field").arg(package);
    let fields = run_quietly(show.args(["Package", "Version", "Architecture", "Source"]))?;
    Ok(format!("{fields}Status: install ok installed\n\n"))
}

/// The bundle of all [`CERTIFICATES`] that are unpacked in `root`.
pub(super) fn certificates(root: &Path) -> std::io::Result<String> {
    let mut certificates = Vec::new();
    for entry in fs::read_dir(root.join("usr/share/ca-certificates/mozilla"))? {
        certificates.push(fs::read_to_string(entry?.path())?);
    }
    certificates.sort();
    Ok(certificates.join("\n"))
}
