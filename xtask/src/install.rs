//! `cargo xtask test install`: installs the checked-out commit in each way that users do, and uses the result.
//!
//! Everything is installed into a temporary directory outside the checkout.

mod server;
#[cfg(test)]
mod tests;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context as _;

use crate::checkout::git;
use crate::{cargo, package, results, run_visibly, test_target};

/// Installs from the repository's git URL, and from the packages of that binary or of `PINTLE_TEST_PINTLE`. Each
/// `pintle` runs the README, up to a pod behind a Service, and each store returns a key.
pub(crate) fn run(workspace: &Path) -> anyhow::Result<()> {
    let scratch = tempfile::tempdir().context("failed to create a temporary directory")?;
    let from_git = install_from_git(workspace, &scratch.path().join("git"))?;
    let binary = std::env::var_os("PINTLE_TEST_PINTLE").map_or(from_git.clone(), PathBuf::from);
    let downloads = scratch.path().join("downloads");
    let packages = package::write_with_store(workspace, binary, &downloads)?;
    let from_deb = install_debs(&packages, &scratch.path().join("deb"))?;

    let from_script = scratch.path().join("script");
    let url = server::start(&downloads, |_, _| {}).context("failed to serve the packages")?;
    run_visibly(&mut script(workspace, &url, &from_script))?;
    run_visibly(script(workspace, &url, &from_script).arg("--store"))?;

    let mut tests = Vec::new();
    for binary in [
        from_git,
        from_deb.join("pintle"),
        from_script.join("pintle"),
    ] {
        let mut test = test_target::cargo_test(workspace, "node")?;
        test.args(["--", "readme::", "allocator::"]);
        test.env("PINTLE_TEST_PINTLE", binary);
        tests.push(test);
    }
    let outcomes = [
        test_target::run_all(tests),
        results::check("the store from its .deb", || use_store(&from_deb)),
        results::check("the store from install.sh", || use_store(&from_script)),
    ];
    outcomes.into_iter().collect()
}

/// Installs `HEAD` below `root`, and returns the path of `pintle`.
fn install_from_git(workspace: &Path, root: &Path) -> anyhow::Result<PathBuf> {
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
    let build = workspace.join("target/install");
    // Cargo takes the crates that it built from another commit of a git URL for fresh.
    if build.exists() {
        fs::remove_dir_all(&build).context("failed to remove the previous build")?;
    }
    let commit = git(workspace, &["rev-parse", "HEAD"])?;
    let mut install = cargo();
    install
        .args(["install", "--locked", "pintle", "--rev", &commit])
        .arg(format!("--git=file://{}", workspace.display()))
        .arg("--root")
        .arg(root)
        .arg("--target-dir")
        .arg(build)
        // Outside the checkout, so that its `.cargo/config.toml` does not apply.
        .current_dir("/");
    // That binary stands for the optimized build, which takes several times as long.
    if std::env::var_os("PINTLE_TEST_PINTLE").is_some() {
        install.arg("--profile=quick");
    }
    run_visibly(&mut install)?;
    Ok(root.join("bin/pintle"))
}

/// Installs the .debs among `packages` into the new system `root`, and returns the directory of their programs.
fn install_debs(packages: &[PathBuf], root: &Path) -> anyhow::Result<PathBuf> {
    for directory in ["etc", "var/lib/dpkg"] {
        fs::create_dir_all(root.join(directory))?;
    }
    for file in ["etc/group", "etc/passwd", "var/lib/dpkg/status"] {
        fs::write(root.join(file), "")?;
    }
    let is_deb = |path: &&PathBuf| path.extension().is_some_and(|it| it == "deb");
    let mut dpkg = Command::new("dpkg");
    dpkg.arg(format!("--root={}", root.display()))
        // That system has neither a shell nor glibc. The packages' scripts keep to `DPKG_ROOT`.
        .arg("--force-script-chrootless,depends")
        .args(["--log=dpkg.log", "--install"])
        .args(packages.iter().filter(is_deb))
        .current_dir(root);
    run_visibly(&mut dpkg)?;
    Ok(root.join("usr/bin"))
}

/// The `install.sh` of `checkout`, for a server on loopback.
fn script(checkout: &Path, url: &str, directory: &Path) -> Command {
    let mut shell = Command::new("sh");
    shell
        .arg(checkout.join("install.sh"))
        .args([url, "--dir"])
        .arg(directory)
        .env("no_proxy", "127.0.0.1")
        .current_dir("/");
    shell
}

/// Puts and gets a key with the `etcd` and `etcdctl` in `programs`.
fn use_store(programs: &Path) -> anyhow::Result<()> {
    let data = tempfile::tempdir().context("failed to create a temporary directory")?;
    let mut unshare = Command::new("unshare");
    unshare
        .args(["--net", "--pid", "--mount-proc", "--fork", "--kill-child"])
        .args(["sh", "-c", include_str!("install/store.sh"), "sh"])
        .arg(programs)
        .current_dir(data.path());
    run_visibly(&mut unshare)
}
