//! `cargo xtask package`: for each architecture a tarball, a Debian package and a node image, with their SHA-256
//! checksums.

mod archives;
mod binary;
mod debian;
mod licenses;
mod node_image;
#[cfg(test)]
mod tests;
mod toolchain;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, ensure};

use crate::{run_quietly, say};
pub(crate) use binary::Architecture;
use binary::Binary;

const VERSION: &str = env!("CARGO_PKG_VERSION");
const DOCUMENTS: [&str; 3] = ["README.md", "LICENSE", "NOTICE"];
const LICENSES: &str = "THIRD-PARTY-LICENSES";

/// What to package.
#[derive(clap::Args)]
pub(crate) struct Package {
    /// The architectures to build for, comma-separated [default: this machine's]
    #[arg(long, value_delimiter = ',')]
    arch: Vec<Architecture>,
    /// The cargo profile to build with; `dist` is slower to build and a little faster to run
    #[arg(long, default_value = "release", value_parser = ["release", "dist", "profiling"])]
    profile: String,
    /// Package this binary instead of building one; can be repeated, once for each architecture
    #[arg(long, conflicts_with_all = ["profile", "arch"])]
    binary: Vec<PathBuf>,
    /// Build with this machine's C compiler and glibc, as without micromamba
    #[arg(long, conflicts_with = "arch")]
    any_glibc: bool,
    /// Leave out the node image, for which Debian's packages are downloaded with apt-get
    #[arg(long)]
    no_image: bool,
    /// Where the packages are written [default: target/dist-packages]
    #[arg(long, value_name = "DIR")]
    output: Option<PathBuf>,
}

/// What is made of a binary, and what is required of it.
#[derive(Clone, Copy)]
pub(crate) struct Options {
    pub(crate) is_portable: bool,
    pub(crate) has_image: bool,
}

/// The stripped binary and the documents, which every package has.
struct Contents {
    binary: Binary,
    documents: Vec<PathBuf>,
}

/// Builds the binaries, and writes the packages.
pub(crate) fn run(workspace: &Path, package: Package) -> anyhow::Result<()> {
    let (mut binaries, mut architectures) = (package.binary, package.arch);
    let has_toolchain = !architectures.is_empty() || is_installed("micromamba");
    let options = Options {
        is_portable: binaries.is_empty() && !package.any_glibc && has_toolchain,
        has_image: !package.no_image && is_installed("apt-get"),
    };
    if !package.no_image && !options.has_image {
        say("warning: the node image is left out, since it needs apt-get")?;
    }
    if binaries.is_empty() && !options.is_portable {
        binaries.push(toolchain::build_for_host(workspace, &package.profile)?);
    } else if binaries.is_empty() && architectures.is_empty() {
        architectures.push(Architecture::host()?);
    }
    for architecture in architectures {
        binaries.push(toolchain::build(workspace, architecture, &package.profile)?);
    }
    let out = std::path::absolute(
        package
            .output
            .unwrap_or(workspace.join("target/dist-packages")),
    )?;
    write(workspace, &binaries, &out, options)?;
    say(&format!("packages are in {}", out.display()))
}

fn is_installed(program: &str) -> bool {
    Command::new(program).arg("--version").output().is_ok()
}

/// Writes the packages and `SHA256SUMS` into `out`, and returns their paths. A failure leaves `out` as it was.
pub(crate) fn write(
    workspace: &Path,
    binaries: &[PathBuf],
    out: &Path,
    options: Options,
) -> anyhow::Result<Vec<PathBuf>> {
    let staging = out.join("staging");
    if staging.exists() {
        fs::remove_dir_all(&staging).context("failed to remove the staging directory")?;
    }
    fs::create_dir_all(&staging).context("failed to create the staging directory")?;
    let written = stage(workspace, binaries, &staging, options).and_then(|names| {
        let sums = run_quietly(Command::new("sha256sum").args(&names).current_dir(&staging))?;
        fs::write(out.join("SHA256SUMS"), sums).context("failed to write SHA256SUMS")?;
        let publish = |name: &String| {
            fs::rename(staging.join(name), out.join(name))
                .with_context(|| format!("failed to move {name}"))?;
            Ok(out.join(name))
        };
        names.iter().map(publish).collect()
    });
    fs::remove_dir_all(&staging).context("failed to remove the staging directory")?;
    written
}

/// Writes the packages into `staging`, and returns their names.
fn stage(
    workspace: &Path,
    binaries: &[PathBuf],
    staging: &Path,
    options: Options,
) -> anyhow::Result<Vec<String>> {
    let mut names = Vec::new();
    for path in binaries {
        let binary = Binary::read(path)?;
        match binary.check_portable() {
            Err(error) if !options.is_portable => say(&format!("warning: {error:#}"))?,
            checked => checked?,
        }
        let architecture = binary.architecture;
        let directory = staging.join(architecture.name());
        ensure!(
            !directory.exists(),
            "two binaries are for {}: give one",
            architecture.name()
        );
        fs::create_dir(&directory)?;
        let licenses = directory.join(LICENSES);
        fs::write(&licenses, licenses::collect(workspace, architecture)?)?;
        let documents = DOCUMENTS.iter().map(|name| workspace.join(name));
        let contents = Contents {
            binary: binary.strip(&directory.join("pintle"))?,
            documents: documents.chain([licenses]).collect(),
        };
        names.push(archives::tarball(&contents, staging)?);
        names.push(archives::deb(&contents, staging)?);
        if options.has_image {
            let downloads = workspace.join("target/node-image");
            names.push(node_image::write(&contents, &downloads, staging)?);
        }
    }
    Ok(names)
}

impl Contents {
    /// Copies the binary and the documents, with modes that do not depend on the umask.
    fn install(&self, bin: &Path, docs: &Path) -> anyhow::Result<()> {
        let install = |mode: &str, files: &[PathBuf], to: &Path| {
            let mut command = Command::new("install");
            run_quietly(command.args(["-D", mode, "-t"]).arg(to).args(files))
        };
        install("-m755", std::slice::from_ref(&self.binary.path), bin)?;
        install("-m644", &self.documents, docs).map(drop)
    }
}

/// `tar`, for an archive whose files belong to root and are in a fixed order.
fn tar(directory: &Path) -> Command {
    let mut tar = Command::new("tar");
    tar.args(["--owner=0", "--group=0", "--numeric-owner", "--sort=name"])
        .current_dir(directory);
    tar
}
