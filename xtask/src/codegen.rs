//! `cargo xtask codegen`: files in the tree that are made from the code.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, ensure};

/// A file, and the example of the store that prints it.
const MADE: [(&str, &str); 1] = [("docs/flags.md", "flags")];

/// Writes them, or only sees whether they are as they should be.
pub(crate) fn run(workspace: &Path, check: bool) -> anyhow::Result<()> {
    for (file, example) in MADE {
        let output = Command::new(build(workspace, example)?)
            .output()
            .with_context(|| format!("start the example {example}"))?;
        let error = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "example {example} failed: {error}");
        let path = workspace.join(file);
        if check {
            let found = fs::read(&path).with_context(|| format!("read {}", path.display()))?;
            ensure!(
                found == output.stdout,
                "{file} is out of date: run `cargo xtask codegen`"
            );
        } else {
            fs::write(&path, output.stdout).with_context(|| format!("write {}", path.display()))?;
        }
    }
    Ok(())
}

/// Builds an example with the features of the whole workspace, so that what the tests have built serves again.
fn build(workspace: &Path, example: &str) -> anyhow::Result<PathBuf> {
    let status = crate::cargo()
        .args(["build", "--quiet", "--workspace", "--example", example])
        .current_dir(workspace)
        .status()
        .context("start cargo")?;
    ensure!(
        status.success(),
        "example {example} was not built ({status})"
    );
    let own = std::env::current_exe().context("find this program")?;
    Ok(own.with_file_name("examples").join(example))
}
