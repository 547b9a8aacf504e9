//! The tarball and the Debian package.

use std::fs;
use std::path::Path;
use std::process::Command;

use super::{Contents, VERSION, tar};
use crate::run_quietly;

/// Writes the tarball into `staging`, and returns its name.
pub(super) fn tarball(contents: &Contents, staging: &Path) -> anyhow::Result<String> {
    let architecture = contents.binary.architecture.name();
    let dir = format!("pintle-{VERSION}-linux-{architecture}");
    let root = staging.join(&dir);
    contents.install(&root, &root)?;
    let name = format!("{dir}.tar.gz");
    run_quietly(tar(staging).args(["-czf", &name, &dir]))?;
    Ok(name)
}

/// Writes the .deb into `staging`, and returns its name. It has no links named `etcd` or `kubelet`, which would
/// conflict with the distribution's packages; `pintle install` makes them.
pub(super) fn deb(contents: &Contents, staging: &Path) -> anyhow::Result<String> {
    let binary = &contents.binary;
    let architecture = binary.architecture.debian_name();
    let root = staging.join(format!("deb-{architecture}"));
    contents.install(&root.join("usr/bin"), &root.join("usr/share/doc/pintle"))?;
    run_quietly(Command::new("install").arg("-d").arg(root.join("DEBIAN")))?;
    let kibibytes = fs::metadata(&binary.path)?.len().div_ceil(1024);
    let depends = binary.debian_dependencies()?.join(", ");
    let control = format!(
        "Package: pintle\nVersion: {VERSION}\nArchitecture: {architecture}\nMaintainer: The Pintle project\n\
         Installed-Size: {kibibytes}\nDepends: {depends}\nRecommends: ca-certificates, restic\n\
         Suggests: slirp4netns, uidmap\nSection: admin\n\
         Priority: optional\nDescription: etcd-compatible store and Kubernetes in one binary\n \
         Runs a whole Kubernetes node and control plane in one process, or any of\n \
         etcd, etcdctl, kube-apiserver and the other components on its own.\n"
    );
    fs::write(root.join("DEBIAN/control"), control)?;
    let name = format!("pintle_{VERSION}_{architecture}.deb");
    build_deb(&root, &staging.join(&name))?;
    Ok(name)
}

/// Packs the tree `root`, which has a `DEBIAN` directory, into `file`.
pub(super) fn build_deb(root: &Path, file: &Path) -> anyhow::Result<()> {
    let mut build = Command::new("dpkg-deb");
    // xz, because dpkg of older distributions cannot unpack zstd.
    build.args(["--root-owner-group", "-Zxz", "-z3", "--build"]);
    run_quietly(build.arg(root).arg(file)).map(drop)
}
