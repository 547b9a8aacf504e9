//! `cargo xtask audit`: checks `Cargo.lock` against the RustSec advisory database.
//!
//! It is not part of the gate: it needs to reach GitHub, and its result changes without a commit. Accepted advisories
//! are listed with their reasons in `.cargo/audit.toml`.

use std::path::Path;

use crate::{cargo, run_quietly, run_visibly};

/// Runs `cargo audit` with these arguments, and installs it first if it is missing.
pub(crate) fn run(workspace: &Path, arguments: &[String]) -> anyhow::Result<()> {
    if run_quietly(cargo().args(["audit", "--version"])).is_err() {
        run_visibly(cargo().args(["install", "--locked", "cargo-audit"]))?;
    }
    let mut audit = cargo();
    audit.args(["audit", "--deny", "warnings"]).args(arguments);
    run_visibly(audit.current_dir(workspace))
}
