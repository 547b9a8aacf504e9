//! The packages of the store alone (docs/store/store-install.md). Each has one binary under three names.

mod deb;
mod image;
#[cfg(test)]
mod tests;

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, ensure};

use super::{Contents, Options, VERSION, tar};
use crate::{run_quietly, say};

/// The name of the crate, its binary, and the packages.
pub(super) const NAME: &str = "pintle-etcd";
const TARBALL_BYTES_MAX: u64 = 15_000_000;

/// Writes the packages into `staging`, and returns their names, the image's last. `downloads` keeps APT's lists.
pub(super) fn write(
    contents: &Contents,
    downloads: &Path,
    staging: &Path,
    options: Options,
) -> anyhow::Result<Vec<String>> {
    let tarball = tarball(contents, staging)?;
    let bytes = fs::metadata(staging.join(&tarball))?.len();
    if bytes > TARBALL_BYTES_MAX {
        let problem = format!("{tarball} has {bytes} bytes, more than {TARBALL_BYTES_MAX}");
        ensure!(!options.is_portable, problem);
        say(&format!("warning: {problem}"))?;
    }
    let mut names = vec![tarball, deb::write(contents, staging)?];
    if options.has_image {
        names.push(image::write(contents, downloads, staging)?);
    }
    Ok(names)
}

fn tarball(contents: &Contents, staging: &Path) -> anyhow::Result<String> {
    let architecture = contents.binary.architecture.name();
    let directory = format!("{NAME}-{VERSION}-linux-{architecture}");
    let root = staging.join(&directory);
    install(contents, &root, &root)?;
    let name = format!("{directory}.tar.gz");
    run_quietly(tar(staging).args(["-czf", &name, &directory]))?;
    Ok(name)
}

/// The names are hard links, so that each can be moved or copied without the others.
fn install(contents: &Contents, bin: &Path, docs: &Path) -> anyhow::Result<()> {
    contents.install(bin, docs)?;
    for name in ["etcd", "etcdctl", "etcdutl"] {
        fs::hard_link(bin.join(NAME), bin.join(name))
            .with_context(|| format!("failed to link {name}"))?;
    }
    Ok(fs::remove_file(bin.join(NAME))?)
}

/// Writes a file and its parents, with modes that do not depend on the umask.
fn write_file(path: &Path, mode: &str, text: &str) -> anyhow::Result<()> {
    run_quietly(
        Command::new("install")
            .args(["-D", "-m", mode, "/dev/null"])
            .arg(path),
    )?;
    fs::write(path, text).with_context(|| format!("failed to write {}", path.display()))
}
