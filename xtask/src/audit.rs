//! `cargo xtask audit`: checks `Cargo.lock` against the RustSec advisory database.
//!
//! It is not part of the gate: it needs to reach GitHub, and its result changes without a commit. Accepted advisories
//! are listed with their reasons in `.cargo/audit.toml`.

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};

use crate::results::{self, Test};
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
    let home = std::env::var_os("CARGO_HOME").map(PathBuf::from);
    let mut used = home.unwrap_or_default().join("advisory-db");
    if let Some(database) = std::env::var_os(DATABASE).filter(|_| !has_database) {
        let database =
            std::path::absolute(database).with_context(|| format!("failed to find {DATABASE}"))?;
        // Any other directory would count as a database without advisories.
        ensure!(
            database.join("crates").is_dir(),
            "{DATABASE} is {}, which is no advisory database",
            database.display()
        );
        audit.arg("--db").arg(&database);
        used = database;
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
        if !has_database {
            let date = newest_date(&used.join("crates"))?;
            results::announce_note(&format!("the newest advisory in the database is of {date}"))?;
        }
    }
    ensure!(
        output.status.success(),
        "cargo audit failed ({})",
        output.status
    );
    Ok(())
}

/// The latest `date` of the advisories in the crates' directories. A copy of the database may lack git's history.
fn newest_date(crates: &Path) -> anyhow::Result<String> {
    let mut newest = None;
    let failed = || format!("failed to read {}", crates.display());
    for directory in fs::read_dir(crates).with_context(failed)? {
        for file in fs::read_dir(directory?.path()).with_context(failed)? {
            let text = fs::read_to_string(file?.path()).with_context(failed)?;
            let date = text.lines().find_map(|it| it.strip_prefix("date = "));
            newest = newest.max(date.map(|it| it.trim().trim_matches('"').to_owned()));
        }
    }
    newest.with_context(|| format!("{} has no advisory", crates.display()))
}

#[test]
fn the_date_is_that_of_the_newest_advisory() {
    let crates = tempfile::tempdir().unwrap();
    assert!(newest_date(crates.path()).is_err());
    for (name, date) in [
        ("a", "2026-02-01"),
        ("b", "2026-11-30"),
        ("c", "2025-12-31"),
    ] {
        fs::create_dir(crates.path().join(name)).unwrap();
        let text = format!("```toml\n[advisory]\ndate = \"{date}\"\n```\n");
        fs::write(crates.path().join(name).join("1.md"), text).unwrap();
    }
    assert_eq!(newest_date(crates.path()).unwrap(), "2026-11-30");
}
