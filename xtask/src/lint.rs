//! `cargo xtask lint`: clippy, rustdoc, actionlint, cargo-deny, and the linters for Go, Python and shell.
//! `cargo xtask fix` applies what clippy and rustfmt can fix.

mod scripts;

use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, ensure};

use crate::releases::LAST;
use crate::{cargo, conda, run_quietly, run_visibly};

/// `--all-targets` leaves out the targets with `test = false`, and makes cargo ignore `--test`.
const TARGETS: [&str; 2] = ["--all-targets", "--test=*"];

/// Whether the toolchain has rustfmt and clippy, which rustup's minimal profile lacks.
pub(crate) fn has_components() -> bool {
    ["fmt", "clippy"]
        .iter()
        .all(|tool| run_quietly(cargo().args([tool, "--version"])).is_ok())
}

pub(crate) fn install_components() -> anyhow::Result<()> {
    if has_components() {
        return Ok(());
    }
    run_visibly(Command::new("rustup").args(["component", "add", "rustfmt", "clippy"]))
}

/// Checks the formatting of all Rust code.
pub(crate) fn format(workspace: &Path) -> anyhow::Result<()> {
    let arguments = ["fmt", "--all", "--check"];
    run_visibly(cargo().args(arguments).current_dir(workspace))
}

/// Runs all linters and the doctests. Their output is shown only if they fail.
pub(crate) fn run(workspace: &Path) -> anyhow::Result<()> {
    workflows(workspace)?;
    dependencies(workspace)?;
    clippy(workspace)?;
    let mut doc = cargo();
    doc.args(["doc", "--workspace", "--no-deps"]);
    reuse_clippy_metadata(&mut doc)?;
    run_quietly(
        doc.env("RUSTDOCFLAGS", "-D warnings")
            .current_dir(workspace),
    )?;
    doctests(workspace)?;
    scripts::run(workspace, None)
}

pub(crate) fn clippy(workspace: &Path) -> anyhow::Result<()> {
    for targets in TARGETS {
        let arguments = [
            "clippy",
            "--workspace",
            "--keep-going",
            targets,
            "--",
            "-D",
            "warnings",
        ];
        run_quietly(cargo().args(arguments).current_dir(workspace))?;
    }
    Ok(())
}

fn doctests(workspace: &Path) -> anyhow::Result<()> {
    // `--doc` ignores `doctest = false`, and would build the fuzz targets.
    let arguments = ["test", "--workspace", "--doc", "--exclude", "fuzz"];
    run_quietly(cargo().args(arguments).current_dir(workspace)).map(drop)
}

/// Lints the files that are not Rust. `go vet` compiles much of Kubernetes, so it skips the modules that are as they
/// were in the last release.
pub(crate) fn changed_scripts(workspace: &Path) -> anyhow::Result<()> {
    scripts::run(workspace, Some(LAST.commit))
}

/// Applies clippy's suggestions, and formats.
pub(crate) fn fix(workspace: &Path) -> anyhow::Result<()> {
    let fix = ["--fix", "--allow-dirty", "--allow-staged"];
    for targets in TARGETS {
        let clippy = ["clippy", "--workspace", targets];
        run_visibly(cargo().args(clippy).args(fix).current_dir(workspace))?;
    }
    run_visibly(cargo().args(["fmt", "--all"]).current_dir(workspace))
}

/// Checks `.github/workflows`, and the scripts in them.
fn workflows(workspace: &Path) -> anyhow::Result<()> {
    let path = conda::path_with(workspace, "actionlint=1.7.12", "actionlint")?;
    let mut actionlint = Command::new("actionlint");
    run_quietly(actionlint.env("PATH", path).current_dir(workspace)).map(drop)
}

/// Checks the dependencies against `deny.toml`.
fn dependencies(workspace: &Path) -> anyhow::Result<()> {
    let path = conda::path_with(workspace, "cargo-deny=0.19.0", "cargo-deny")?;
    let mut deny = Command::new("cargo-deny");
    deny.args(["--workspace", "--locked"]);
    deny.args(["check", "bans", "licenses", "sources"]);
    run_quietly(deny.env("PATH", path).current_dir(workspace)).map(drop)
}

/// Gives a cargo command the settings of `cargo clippy`. Without them it would check every crate of the workspace again.
fn reuse_clippy_metadata(cargo: &mut Command) -> anyhow::Result<()> {
    let rustc = Command::new("rustc").args(["--print", "sysroot"]).output();
    let rustc = rustc.context("failed to start rustc")?;
    ensure!(rustc.status.success(), "rustc --print sysroot failed");
    let sysroot = String::from_utf8(rustc.stdout).context("the sysroot is not UTF-8")?;
    let driver = Path::new(sysroot.trim_end()).join("bin/clippy-driver");
    cargo.env("RUSTC_WORKSPACE_WRAPPER", driver);
    cargo.env(
        "CLIPPY_ARGS",
        "-D__CLIPPY_HACKERY__warnings__CLIPPY_HACKERY__",
    );
    Ok(())
}
