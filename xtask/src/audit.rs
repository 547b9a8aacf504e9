//! `cargo xtask audit`: checks `Cargo.lock` against the RustSec advisory database.
//!
//! It is not part of the gate: it needs to reach GitHub, and its result changes without a commit. Accepted advisories
//! are listed with their reasons in `.cargo/audit.toml`.

use std::io::Write as _;
use std::path::Path;

use anyhow::{Context as _, ensure};

use crate::results::Test;
use crate::{cargo, run_quietly, run_visibly};

/// Names a local copy of the database, which is used as it is.
const DATABASE: &str = "PINTLE_ADVISORY_DB";

/// Runs `cargo audit` with these arguments, and installs it first unless it is on `PATH`.
pub(crate) fn run(workspace: &Path, arguments: &[String]) -> anyhow::Result<()> {
    if run_quietly(cargo().args(["audit", "--version"])).is_err() {
        run_visibly(cargo().args(["install", "--locked", "cargo-audit"]))?;
    }
    let mut audit = cargo();
    audit.args(["audit", "--deny", "warnings"]).args(arguments);
    let has_database = arguments
        .iter()
        .any(|it| it == "-d" || it.starts_with("--db"));
    if let Some(database) = std::env::var_os(DATABASE).filter(|_| !has_database) {
        let database =
            std::path::absolute(database).with_context(|| format!("failed to find {DATABASE}"))?;
        // Any other directory would count as a database without advisories.
        ensure!(
            database.join("crates").is_dir(),
            "{DATABASE} is {}, which is no advisory database",
            database.display()
        );
        audit.arg("--db").arg(database);
        audit.args(
            arguments
                .iter()
                .all(|it| it != "--no-fetch")
                .then_some("--no-fetch"),
        );
    }
    let output = audit
        .current_dir(workspace)
        .output()
        .context("failed to start cargo audit")?;
    std::io::stdout().write_all(&output.stdout)?;
    std::io::stderr().write_all(&output.stderr)?;
    // A database that cannot be loaded says nothing about the dependencies.
    if String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).contains("Scanning ") {
        Test::of("the dependencies' advisories", output.status.success()).announce()?;
    }
    ensure!(
        output.status.success(),
        "cargo audit failed ({})",
        output.status
    );
    Ok(())
}
