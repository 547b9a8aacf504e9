//! `cargo xtask test install`: installs the checked-out commit as a user would, and runs the README with it.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context as _;

use crate::checkout::git;
use crate::{cargo, package, run_visibly, test_target};

/// Installs from the repository's git URL, packages that binary or `PINTLE_TEST_PINTLE`, and tests both.
pub(crate) fn run(workspace: &Path) -> anyhow::Result<()> {
    let results = [
        ":!tests/qualify/record.yaml",
        ":!docs/reference/qualification.md",
    ];
    let changes = git(
        workspace,
        &[&["status", "--porcelain", "--", "."][..], &results].concat(),
    )?;
    anyhow::ensure!(
        changes.is_empty(),
        "this suite installs HEAD, so commit these first:\n{changes}"
    );
    let directory = workspace.join("target/install");
    // Cargo takes the crates that it built from another commit of a git URL for fresh.
    if directory.exists() {
        fs::remove_dir_all(&directory).context("failed to remove the previous installation")?;
    }
    let commit = git(workspace, &["rev-parse", "HEAD"])?;
    let mut install = cargo();
    install
        .args(["install", "--locked", "--force", "pintle", "--rev", &commit])
        .arg(format!("--git=file://{}", workspace.display()))
        .arg("--root")
        .arg(directory.join("git"))
        .arg("--target-dir")
        .arg(directory.join("build"))
        // Outside the checkout, so that its `.cargo/config.toml` does not apply.
        .current_dir("/");
    run_visibly(&mut install)?;
    let from_git = directory.join("git/bin/pintle");

    let options = package::Options {
        is_portable: false,
        has_image: false,
    };
    let packaged = std::env::var_os("PINTLE_TEST_PINTLE").map_or(from_git.clone(), PathBuf::from);
    let packages = package::write(workspace, &[packaged], &directory.join("package"), options)?;
    let is_deb = |path: &&PathBuf| path.extension().is_some_and(|it| it == "deb");
    let deb = packages.iter().find(is_deb).context("there is no .deb")?;
    let root = directory.join("deb");
    run_visibly(
        Command::new("dpkg-deb")
            .arg("--extract")
            .arg(deb)
            .arg(&root),
    )?;

    let mut tests = Vec::new();
    for binary in [from_git, root.join("usr/bin/pintle")] {
        let mut test = test_target::cargo_test(workspace, "node")?;
        test.args(["--", "readme::", "allocator::"]);
        test.env("PINTLE_TEST_PINTLE", binary);
        tests.push(test);
    }
    test_target::run_all(tests)
}
