//! `cargo xtask bench`: the load generators against our servers and the real ones, side by side.
//!
//! `cargo xtask bench apiserver ...` is the API server beside the official library, `cargo xtask bench node ...` a whole
//! cluster on this machine, all else the store beside etcd: `cargo xtask bench growth` is how its cost grows.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, ensure};

/// Results of earlier runs, which a whole table is compared with.
const RESULTS: &str = "benches/results";

/// Builds what is measured, then runs the table; `arguments` go to the load generator.
pub(crate) fn run(workspace: &Path, arguments: &[String]) -> anyhow::Result<()> {
    crate::peers::run(workspace)?;
    match arguments.split_first() {
        Some((first, rest)) if first == "apiserver" => {
            crate::peers::reference(workspace)?;
            cargo(workspace, &["build", "--release", "-p", "pintle"])?;
            cargo(workspace, &["build", "--release", "-p", "apiload"])?;
            let last = ["--last", RESULTS].map(str::to_owned);
            match rest {
                [] => measure(workspace, "release/apiload", &last),
                given => measure(workspace, "release/apiload", given),
            }
        }
        Some((first, rest)) if first == "node" => {
            cargo(workspace, &["build", "--release", "-p", "pintle"])?;
            cargo(workspace, &["build", "--release", "-p", "nodeload"])?;
            measure(workspace, "release/nodeload", rest)
        }
        _ => {
            // As it is installed, and as the earlier results were made.
            cargo(
                workspace,
                &["build", "--profile=dist", "-p", "etcdproxy", "-p", "load"],
            )?;
            let table = ["table", "--last", RESULTS].map(str::to_owned);
            match arguments {
                [] => measure(workspace, "dist/load", &table),
                given => measure(workspace, "dist/load", given),
            }
        }
    }
}

fn cargo(workspace: &Path, arguments: &[&str]) -> anyhow::Result<()> {
    let status = crate::cargo()
        .args(arguments)
        .current_dir(workspace)
        .status()
        .context("start cargo")?;
    ensure!(
        status.success(),
        "cargo {} failed ({status})",
        arguments.join(" ")
    );
    Ok(())
}

fn measure(workspace: &Path, generator: &str, arguments: &[String]) -> anyhow::Result<()> {
    let status = Command::new(workspace.join("target").join(generator))
        .args(arguments)
        .current_dir(workspace)
        .status()
        .context("start the load generator")?;
    ensure!(
        status.success(),
        "{generator} {} failed ({status})",
        arguments.join(" ")
    );
    Ok(())
}
