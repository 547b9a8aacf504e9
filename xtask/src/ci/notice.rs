//! What the gate says before it changes anything: what it will get, and whether the disk has room.

use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, ensure};

use crate::peers::{debian, go};
use crate::{lint, say};

/// What `target` grows to, with incremental state and line tables and without them.
const GIGABYTES: u64 = 28;
const GIGABYTES_IN_CI: u64 = 12;

pub(super) fn give(workspace: &Path) -> anyhow::Result<()> {
    let target = workspace.join("target");
    let total = if std::env::var_os("CI").is_some() {
        GIGABYTES_IN_CI
    } else {
        GIGABYTES
    };
    let disk = rustix::fs::statvfs(&target).or_else(|_| rustix::fs::statvfs(workspace));
    let disk = disk.context("failed to read the disk's free space")?;
    check_room(
        total,
        used_gigabytes(&target),
        disk.f_bavail * disk.f_frsize / 1_000_000_000,
    )?;

    let mut unpacked = debian::to_unpack(workspace);
    let go = format!("Go {}", go::VERSION);
    unpacked.extend((!go::is_present()).then_some(&*go));
    let components = if lint::has_components() {
        vec![]
    } else {
        vec!["rustfmt", "clippy"]
    };
    say(&format!(
        "The gate builds Pintle, etcd, kubectl and its test runner in {}, up to {total} GB. Its tests run as root.",
        target.display()
    ))?;
    for (action, names) in [
        (
            "It installs with apt, and removes nothing",
            debian::to_install(),
        ),
        ("It installs with rustup", components),
        ("It unpacks there, and starts no service", unpacked),
    ] {
        if !names.is_empty() {
            say(&format!("{action}: {}.", names.join(", ")))?;
        }
    }
    Ok(())
}

/// `du` fails on what it cannot read, and still counts the rest.
fn used_gigabytes(directory: &Path) -> u64 {
    let output = Command::new("du")
        .args(["-s", "--block-size=1GB"])
        .arg(directory)
        .output();
    let printed = output
        .map(|it| String::from_utf8_lossy(&it.stdout).into_owned())
        .unwrap_or_default();
    printed
        .split('\t')
        .next()
        .and_then(|it| it.parse().ok())
        .unwrap_or(0)
}

fn check_room(total: u64, used: u64, free: u64) -> anyhow::Result<()> {
    // The tests' own files need some, however much is built already.
    let needed = total.saturating_sub(used).max(3);
    ensure!(
        free >= needed,
        "the gate needs {needed} GB more in `target`, and the disk has {free} GB; `cargo test` needs less"
    );
    Ok(())
}

#[test]
fn what_is_built_already_needs_no_room() {
    assert!(
        check_room(22, 1, 20)
            .unwrap_err()
            .to_string()
            .contains("needs 21 GB")
    );
    assert!(check_room(22, 20, 3).is_ok());
    assert!(check_room(22, 40, 2).is_err());
}
