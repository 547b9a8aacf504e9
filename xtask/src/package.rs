//! `cargo xtask package`: a tarball and a Debian package of the `pintle` binary, with their SHA-256 checksums.

#[cfg(test)]
mod tests;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context as _;

use crate::{cargo, run_quietly, run_visibly, say};

const VERSION: &str = env!("CARGO_PKG_VERSION");
const DOCUMENTS: [&str; 3] = ["README.md", "LICENSE", "NOTICE"];

/// What to package.
#[derive(clap::Args)]
pub(crate) struct Package {
    /// The cargo profile to build with; `dist` is slower to build and a little faster to run
    #[arg(long, default_value = "release", value_parser = ["release", "dist", "profiling"])]
    profile: String,
    /// Package this binary instead of building one
    #[arg(long, conflicts_with = "profile")]
    binary: Option<PathBuf>,
}

/// Builds the binary, and writes the packages to `target/dist-packages`.
pub(crate) fn run(workspace: &Path, package: Package) -> anyhow::Result<()> {
    let target = workspace.join("target");
    let binary = match package.binary {
        Some(binary) => binary,
        None => {
            let mut build = cargo();
            build.args(["build", "--locked", "-p", "pintle", "--target-dir=target"]);
            build.args(["--profile", &package.profile]);
            run_visibly(build.current_dir(workspace))?;
            target.join(&package.profile).join("pintle")
        }
    };
    let out = target.join("dist-packages");
    write(workspace, &binary, &out)?;
    say(&format!("packages are in {}", out.display()))
}

/// Writes the tarball, the .deb and `SHA256SUMS` into `out`, and returns the path of the .deb.
pub(crate) fn write(workspace: &Path, binary: &Path, out: &Path) -> anyhow::Result<PathBuf> {
    let staging = out.join("staging");
    if staging.exists() {
        fs::remove_dir_all(&staging).context("failed to remove the staging directory")?;
    }
    let names = [
        tarball(workspace, binary, &staging)?,
        deb(workspace, binary, &staging)?,
    ];
    let sums = run_quietly(Command::new("sha256sum").args(&names).current_dir(&staging))?;
    fs::write(out.join("SHA256SUMS"), sums).context("failed to write SHA256SUMS")?;
    for name in &names {
        fs::rename(staging.join(name), out.join(name))
            .with_context(|| format!("failed to move {name}"))?;
    }
    fs::remove_dir_all(&staging).context("failed to remove the staging directory")?;
    Ok(out.join(&names[1]))
}

/// Writes the tarball into `staging`, and returns its name.
fn tarball(workspace: &Path, binary: &Path, staging: &Path) -> anyhow::Result<String> {
    let folder = format!("pintle-{VERSION}-linux-{}", std::env::consts::ARCH);
    let root = staging.join(&folder);
    copy_files(workspace, binary, &root, &root)?;
    let name = format!("{folder}.tar.gz");
    let mut tar = Command::new("tar");
    tar.args(["--owner=0", "--group=0", "--numeric-owner", "--sort=name"]);
    run_quietly(tar.args(["-czf", &name, &folder]).current_dir(staging))?;
    Ok(name)
}

/// Writes the .deb into `staging`, and returns its name. It has no links named `etcd` or `kubelet`, which would
/// conflict with the distribution's packages; `pintle install` makes them.
fn deb(workspace: &Path, binary: &Path, staging: &Path) -> anyhow::Result<String> {
    let root = staging.join("debian/pintle");
    let documents = root.join("usr/share/doc/pintle");
    copy_files(workspace, binary, &root.join("usr/bin"), &documents)?;
    let run = |program: &str, arguments: &[&str]| {
        run_quietly(Command::new(program).args(arguments).current_dir(staging))
    };
    run("install", &["-d", "debian/pintle/DEBIAN"])?;
    // dpkg-shlibdeps requires this file, even if it is empty.
    fs::write(staging.join("debian/control"), "")?;
    let depends = run("dpkg-shlibdeps", &["-O", "debian/pintle/usr/bin/pintle"])?;
    let depends = depends.trim().trim_start_matches("shlibs:Depends=");
    let architecture = run("dpkg", &["--print-architecture"])?;
    let architecture = architecture.trim();
    let kibibytes = fs::metadata(binary)?.len().div_ceil(1024);
    let control = format!(
        "Package: pintle\nVersion: {VERSION}\nArchitecture: {architecture}\nMaintainer: The Pintle project\n\
         Installed-Size: {kibibytes}\nDepends: {depends}\nRecommends: ca-certificates\nSection: admin\n\
         Priority: optional\nDescription: etcd-compatible store and Kubernetes in one binary\n \
         Runs a whole Kubernetes node and control plane in one process, or any of\n \
         etcd, etcdctl, kube-apiserver and the other components on its own.\n"
    );
    fs::write(root.join("DEBIAN/control"), control)?;
    let name = format!("pintle_{VERSION}_{architecture}.deb");
    // xz, because dpkg of older distributions cannot unpack zstd.
    let build = ["--root-owner-group", "-Zxz", "-z3", "--build"];
    run(
        "dpkg-deb",
        &[&build[..], &["debian/pintle", &name]].concat(),
    )?;
    Ok(name)
}

/// Copies the binary and the documents, with modes that do not depend on the umask.
fn copy_files(workspace: &Path, binary: &Path, bin: &Path, docs: &Path) -> anyhow::Result<()> {
    let install = |mode: &str, from: &Path, to: PathBuf| {
        run_quietly(Command::new("install").args(["-D", mode]).arg(from).arg(to))
    };
    install("-m755", binary, bin.join("pintle"))?;
    for name in DOCUMENTS {
        install("-m644", &workspace.join(name), docs.join(name))?;
    }
    Ok(())
}
