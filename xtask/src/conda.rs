//! Programs from conda-forge, for packages and for suites outside the gate.

use std::ffi::OsString;
use std::path::Path;
use std::process::Command;

use anyhow::Context as _;

/// A `PATH` that has `program`. Its package is installed into `target/peers` if the current one lacks it.
pub(crate) fn path_with(
    workspace: &Path,
    package: &str,
    program: &str,
) -> anyhow::Result<OsString> {
    let prefix = workspace.join("target/peers").join(program);
    let path = std::env::var_os("PATH").unwrap_or_default();
    let dirs: Vec<_> = std::env::split_paths(&path)
        .chain([prefix.join("bin")])
        .collect();
    if !dirs.iter().any(|dir| dir.join(program).is_file()) {
        create(&prefix, &[package.to_owned()])
            .with_context(|| format!("{program} is not on PATH"))?;
    }
    Ok(std::env::join_paths(dirs)?)
}

/// Installs packages into a new environment at `prefix`.
pub(crate) fn create(prefix: &Path, packages: &[String]) -> anyhow::Result<()> {
    let mut create = Command::new("micromamba");
    create.args([
        "create",
        "--yes",
        "--override-channels",
        "--channel=conda-forge",
    ]);
    crate::run_visibly(create.arg("--prefix").arg(prefix).args(packages)).with_context(|| {
        format!(
            "failed to install {}: that needs micromamba",
            packages.join(" ")
        )
    })
}
