//! `cargo xtask promises`: compares the public items and the command line with the lists in `xtask/promised`.
//!
//! The lists hold names. `cargo xtask test api` compares the items with those of each release in more depth.

mod command_line;
mod items;
mod list;
mod protobuf;
mod variables;

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};

use self::list::Offered;
use crate::source::{self, Tests};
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

/// Like [`check`] for the crates' items alone, which needs no build.
pub(crate) fn check_items(workspace: &Path) -> anyhow::Result<()> {
    let file = workspace.join(LISTS).join("items.txt");
    let problems = Vec::from_iter(list::differences(&file, &read_source(workspace)?.items)?);
    ensure!(problems.is_empty(), "{}", problems.join("\n"));
    Ok(())
}

fn compare(workspace: &Path, pintle: &Path, add: bool) -> anyhow::Result<()> {
    let lists = workspace.join(LISTS);
    let source = read_source(workspace)?;
    let mut problems = command_line::rejected(pintle, &lists.join("hidden-flags.txt"))?;
    for (file, offered) in [
        ("items.txt", source.items),
        ("variables.txt", source.variables),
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

/// What the source code offers.
#[derive(Default)]
struct Source {
    items: Offered,
    variables: Offered,
}

fn read_source(workspace: &Path) -> anyhow::Result<Source> {
    let mut found = Source::default();
    let mut index = items::Index::default();
    for package in source::packages(workspace)? {
        let is_below = |name| package.directory().starts_with(workspace.join(name));
        let is_product = !["benches", "tests", "xtask"].into_iter().any(is_below);
        let targets = package.targets.iter();
        for target in targets.filter(|it| it.is("lib") || is_product && it.is("bin")) {
            let modules = target.modules(Tests::Skip)?;
            if is_product {
                variables::list(&modules, &mut found.variables);
            }
            if target.is("lib") {
                index.add_crate(&target.name, modules)?;
                for feature in package.features.keys() {
                    found.items.add(&target.name, &format!("feature={feature}"));
                }
            }
        }
    }
    items::list(&index, &mut found.items)?;
    for file in source::tracked(workspace, "proto")? {
        protobuf::list(source::read(&file)?, &mut found.items);
    }
    Ok(found)
}

fn debug_binary() -> anyhow::Result<PathBuf> {
    let xtask = std::env::current_exe().context("failed to find this program")?;
    Ok(xtask.with_file_name("pintle"))
}
