//! `cargo xtask test rust-version`: checks the product with the oldest Rust that `Cargo.toml` allows.

use std::path::Path;
use std::process::Command;

use crate::{conda, run_visibly};

const VERSION: &str = env!("CARGO_PKG_RUST_VERSION");

/// Installs that Rust from conda-forge, and runs its `cargo check` on every program that users build.
pub(crate) fn run(workspace: &Path) -> anyhow::Result<()> {
    let prefix = workspace.join(format!("target/toolchains/rust-{VERSION}"));
    let cargo = prefix.join("bin/cargo");
    if !cargo.exists() {
        conda::create(&prefix, &[format!("rust={VERSION}")])?;
    }
    let mut check = Command::new(cargo);
    check
        .args(["check", "--locked", "--profile=quick"])
        .args(["--package=pintle", "--package=pintle-etcd"])
        .args(["--package=etcdctl", "--package=etcdcmd"])
        .arg("--target-dir=target/rust-version")
        .env("RUSTC", prefix.join("bin/rustc"))
        .current_dir(workspace);
    run_visibly(&mut check)
}

#[test]
fn the_manual_states_the_version_that_is_checked() {
    let page = std::fs::read_to_string(crate::workspace().join("docs/start/install.md")).unwrap();
    assert!(page.contains(&format!("Rust {VERSION} or newer")));
}
