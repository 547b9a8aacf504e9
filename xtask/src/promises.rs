//! `cargo xtask promises`: compares the commands, flags and environment variables with the lists in `xtask/promised`.

mod command_line;
mod list;
mod variables;

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};

use crate::{cargo, run_visibly, test_binaries};

const LISTS: &str = "xtask/promised";

/// The arguments of `cargo xtask promises`.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// Add new entries to the lists; no entry is ever removed
    #[arg(long)]
    add: bool,
    /// Inspect this `pintle` binary, instead of building one
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
}

/// Runs the task.
pub(crate) fn run(workspace: &Path, options: &Options) -> anyhow::Result<()> {
    let pintle = if let Some(binary) = &options.binary {
        binary.clone()
    } else {
        run_visibly(
            cargo()
                .args(test_binaries::programs())
                .current_dir(workspace),
        )?;
        debug_binary()?
    };
    compare(workspace, &pintle, options.add)
}

/// Fails if a listed entry is gone, or a new one is not listed. The debug build of `pintle` must be up to date.
pub(crate) fn check(workspace: &Path) -> anyhow::Result<()> {
    compare(workspace, &debug_binary()?, false)
}

fn compare(workspace: &Path, pintle: &Path, add: bool) -> anyhow::Result<()> {
    let lists = workspace.join(LISTS);
    let mut problems = command_line::rejected(pintle, &lists.join("hidden-flags.txt"))?;
    for (file, offered) in [
        ("variables.txt", variables::offered(workspace)?),
        ("command-line.txt", command_line::offered(pintle)?),
    ] {
        let file = lists.join(file);
        if add {
            list::extend(&file, &offered)?;
        }
        problems.extend(list::differences(&file, &offered)?);
    }
    ensure!(problems.is_empty(), "{}", problems.join("\n"));
    Ok(())
}

fn debug_binary() -> anyhow::Result<PathBuf> {
    let xtask = std::env::current_exe().context("failed to find this program")?;
    Ok(xtask.with_file_name("pintle"))
}
