//! Go, for a machine that has none or an older one. It comes from Go's module proxy, as Go's own toolchains do.

use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use anyhow::{Context as _, ensure};
use sha2::{Digest as _, Sha256};

use crate::{run_quietly, run_visibly};

/// The oldest that builds the modules in `tests`.
const MINOR: u32 = 26;
pub(crate) const VERSION: &str = "1.26.8";
/// The SHA-256 of its archives.
const CHECKSUMS: [(&str, &str); 2] = [
    (
        "amd64",
        "30c2b1bf7dcc88d3eb0a1364e47ddd9128edb3110a30e8a0ef61cd5856b31de7",
    ),
    (
        "arm64",
        "02b36b6787b3ac767668f630e2998df45a3b1f9ffee08d1bf3ef6487cd658d99",
    ),
];
const DEFAULT_PROXY: &str = "https://proxy.golang.org";

fn root(workspace: &Path) -> PathBuf {
    workspace.join("target/peers/go")
}

/// Executes this program again, unless its `PATH` has that Go first. The directories that only root's has come last.
pub(crate) fn put_on_path(workspace: &Path) -> anyhow::Result<()> {
    let (bin, path) = (
        root(workspace).join("bin"),
        env::var_os("PATH").unwrap_or_default(),
    );
    if env::split_paths(&path).any(|it| it == bin) {
        return Ok(());
    }
    let all = [bin]
        .into_iter()
        .chain(env::split_paths(&path))
        .chain(["/usr/sbin".into(), "/sbin".into()]);
    let mut again = Command::new(env::current_exe()?);
    // Each Go finds its own root.
    again
        .args(env::args_os().skip(1))
        .env("PATH", env::join_paths(all)?)
        .env_remove("GOROOT");
    Err(again.exec()).context("failed to execute xtask again")
}

/// Whether the Go on `PATH` will do.
pub(crate) fn is_present() -> bool {
    // In a module, Go would download the toolchain that it names.
    let printed = run_quietly(
        Command::new("go")
            .args(["env", "GOVERSION"])
            .current_dir("/"),
    );
    let minor = printed
        .ok()
        .and_then(|it| it.split(['.', 'r', '\n']).nth(1)?.parse::<u32>().ok());
    minor.is_some_and(|it| it >= MINOR)
}

/// Downloads Go unless it [is present](is_present).
pub(crate) fn provide(workspace: &Path) -> anyhow::Result<()> {
    if is_present() {
        return Ok(());
    }
    let proxies = env::var("GOPROXY").unwrap_or_default();
    let proxy = proxies.split([',', '|']).find(|it| it.contains("://"));
    download(proxy.unwrap_or(DEFAULT_PROXY), &root(workspace)).with_context(|| {
        format!(
            "failed to get Go: install 1.{MINOR} or later from https://go.dev/dl, or set GOPROXY"
        )
    })
}

fn download(proxy: &str, root: &Path) -> anyhow::Result<()> {
    let arch = gocompat::runtime::arch();
    let (_, checksum) = CHECKSUMS
        .iter()
        .find(|it| it.0 == arch)
        .with_context(|| format!("there is none for {arch}"))?;
    let version = format!("v0.0.1-go{VERSION}.linux-{arch}");
    let parent = root.parent().unwrap_or(root);
    fs::create_dir_all(parent)?;
    let scratch = tempfile::tempdir_in(parent)?;
    let url = format!(
        "{}/golang.org/toolchain/@v/{version}.zip",
        proxy.trim_end_matches('/')
    );
    let mut curl = Command::new("curl");
    curl.args([
        "--fail",
        "--silent",
        "--show-error",
        "--location",
        "--retry",
        "3",
        "--output",
        "go.zip",
        "--url",
        &url,
    ]);
    run_visibly(curl.current_dir(&scratch))?;
    let found = Sha256::digest(fs::read(scratch.path().join("go.zip"))?);
    ensure!(
        format!("{found:x}") == *checksum,
        "the download has the wrong checksum"
    );
    run_quietly(
        Command::new("unzip")
            .args(["-q", "go.zip"])
            .current_dir(&scratch),
    )?;
    match fs::rename(
        scratch
            .path()
            .join(format!("golang.org/toolchain@{version}")),
        root,
    ) {
        // Another run was faster.
        Err(_) if root.join("bin/go").is_file() => Ok(()),
        renamed => Ok(renamed?),
    }
}

#[test]
fn an_altered_or_missing_archive_installs_nothing() {
    let (proxy, peers) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let url = format!("file://{}", proxy.path().display());
    let failure = || {
        format!(
            "{:#}",
            download(&url, &peers.path().join("go")).unwrap_err()
        )
    };
    assert!(failure().contains("curl"));
    let directory = proxy.path().join("golang.org/toolchain/@v");
    fs::create_dir_all(&directory).unwrap();
    let name = format!("v0.0.1-go{VERSION}.linux-{}.zip", gocompat::runtime::arch());
    fs::write(directory.join(name), "altered").unwrap();
    assert!(failure().contains("wrong checksum"));
    assert_eq!(fs::read_dir(peers.path()).unwrap().count(), 0);
}
