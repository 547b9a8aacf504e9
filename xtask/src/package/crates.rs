//! The crates that are linked into a product, without those that only run during the build.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context as _;
use serde::Deserialize;

use super::Product;
use super::binary::Architecture;
use crate::{cargo, run_quietly};

/// A crate, as `cargo metadata` describes it.
#[derive(Deserialize)]
pub(super) struct Crate {
    pub(super) name: String,
    pub(super) version: String,
    /// None for a crate of the workspace.
    pub(super) source: Option<String>,
    pub(super) license: Option<String>,
    pub(super) authors: Vec<String>,
    pub(super) manifest_path: PathBuf,
    /// The IDs of its direct dependencies that are linked.
    #[serde(skip)]
    pub(super) uses: BTreeSet<String>,
}

impl Crate {
    /// `NAME@VERSION`.
    pub(super) fn id(&self) -> String {
        format!("{}@{}", self.name, self.version)
    }
}

#[derive(Deserialize)]
struct Metadata {
    packages: Vec<Crate>,
}

/// The product's own crate and all that it links, in the order of their names.
pub(super) fn linked(
    workspace: &Path,
    product: Product,
    architecture: Architecture,
) -> anyhow::Result<Vec<Crate>> {
    let target = architecture.rust_target();
    let run = |command: &mut Command| run_quietly(command.arg("--locked").current_dir(workspace));
    // The products are built together, so each gets the optional dependencies that the other turns on.
    let tree = run(cargo()
        .args(["tree", "--package", Product::Pintle.name()])
        .args(["--package", Product::Store.name(), "--target", &target])
        .args([
            "--edges=normal,no-proc-macro",
            "--prefix=depth",
            "--color=never",
        ]))?;
    let mut edges = parse_tree(&tree).context("failed to parse the output of cargo tree")?;
    let metadata = run(cargo()
        .args(["metadata", "--format-version=1"])
        .args(["--filter-platform", &target]))?;
    let Metadata { packages } =
        serde_json::from_str(&metadata).context("failed to parse cargo's metadata")?;
    let mut unvisited: BTreeMap<String, Crate> =
        packages.into_iter().map(|it| (it.id(), it)).collect();

    let mut crates = Vec::new();
    let mut pending = vec![format!("{}@{}", product.name(), super::VERSION)];
    while let Some(id) = pending.pop() {
        if let Some(mut found) = unvisited.remove(&id) {
            found.uses = edges.remove(&id).unwrap_or_default();
            pending.extend(found.uses.iter().cloned());
            crates.push(found);
        }
    }
    crates.sort_by(|one, other| (&one.name, &one.version).cmp(&(&other.name, &other.version)));
    Ok(crates)
}

/// The direct dependencies of each crate, from lines such as `2tokio v1.0.0`, which begin with their depth.
fn parse_tree(tree: &str) -> Option<BTreeMap<String, BTreeSet<String>>> {
    let mut edges: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    let mut ancestors: Vec<String> = Vec::new();
    for line in tree.lines().filter(|line| !line.is_empty()) {
        let (depth, rest) = line.split_at(line.find(|it: char| !it.is_ascii_digit())?);
        let mut words = rest.split(' ');
        let name = words.next()?;
        let version = words.next()?.strip_prefix('v')?;
        let id = format!("{name}@{version}");
        ancestors.truncate(depth.parse().ok()?);
        if let Some(parent) = ancestors.last() {
            edges.entry(parent.clone()).or_default().insert(id.clone());
        }
        ancestors.push(id);
    }
    Some(edges)
}
