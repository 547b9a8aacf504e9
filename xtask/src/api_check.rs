//! `cargo xtask test api`: compares the crates' public API with that of every release, with cargo-semver-checks.
//!
//! The tool is given rustdoc's JSON. By itself it would rebuild each crate's dependencies, and without the lock file.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, ensure};
use serde_json::Value;

use crate::checkout::check_out;
use crate::releases::RELEASES;
use crate::{cargo, promises, run_quietly, run_visibly, say};

const TOOL: &str = "cargo-semver-checks";
/// It must read the JSON format of the toolchain's rustdoc.
const TOOL_VERSION: &str = "0.51.0";
/// All releases are checked out here in turn.
const TREE: &str = "target/api/tree";
/// Not the usual target directory, since `RUSTC_BOOTSTRAP` makes cargo build everything again.
const BUILD: &str = "target/api/build";
const RUSTDOC_FLAGS: &str = "-Zunstable-options --output-format=json --document-private-items \
    --document-hidden-items --cap-lints=allow";
const MISSING_ITEM_LINTS: [&str; 4] = [
    "enum_missing",
    "function_missing",
    "module_missing",
    "struct_missing",
];

/// Fails if a program that was written against a release's crates could break.
pub(crate) fn run(workspace: &Path) -> anyhow::Result<()> {
    promises::check_items(workspace)?;
    let tool = install_tool(workspace)?;
    let mut baselines = Vec::new();
    for release in RELEASES {
        let directory = workspace.join("target/api").join(release.commit);
        if !directory.exists() {
            let json = describe(workspace, &check_out(workspace, release.commit, TREE)?)?;
            fs::rename(json, &directory).context("failed to keep rustdoc's output")?;
        }
        baselines.push((release.version, directory));
    }
    let current = describe(workspace, workspace)?;
    let mut broken = Vec::new();
    for (version, directory) in baselines {
        for baseline in json_files(&directory)? {
            let file = baseline.file_name().unwrap_or_default();
            let name = baseline.file_stem().unwrap_or_default().display();
            say(&format!("== {name} against {version}"))?;
            let mut check = Command::new(&tool);
            check.args(["semver-checks", "--release-type=minor"]);
            check.arg("--baseline-rustdoc").arg(&baseline);
            check.arg("--current-rustdoc").arg(current.join(file));
            let output = check.output().context("failed to start the tool")?;
            let report = String::from_utf8_lossy(&output.stdout);
            if !output.status.success() && !names_only_missing_items(&report) {
                say(&format!(
                    "{report}{}",
                    String::from_utf8_lossy(&output.stderr)
                ))?;
                broken.push(format!("{name} {version}"));
            }
        }
    }
    ensure!(broken.is_empty(), "broken APIs: {}", broken.join(", "));
    Ok(())
}

/// The tool takes an item that is re-exported from another crate for missing. [`promises::check_items`] follows such
/// re-exports, and reports the items that really are gone.
fn names_only_missing_items(report: &str) -> bool {
    let failures = report
        .lines()
        .filter_map(|it| it.strip_prefix("--- failure "));
    let lints = Vec::from_iter(failures.filter_map(|it| it.split(':').next()));
    !lints.is_empty() && lints.iter().all(|lint| MISSING_ITEM_LINTS.contains(lint))
}

fn install_tool(workspace: &Path) -> anyhow::Result<PathBuf> {
    let root = workspace.join("target/api");
    let tool = root.join("bin").join(TOOL);
    if !tool.exists() {
        let mut install = cargo();
        install.args(["install", "--locked", TOOL, "--version", TOOL_VERSION]);
        run_visibly(install.arg("--root").arg(root))?;
    }
    Ok(tool)
}

/// Returns a directory with rustdoc's JSON for each library in a source tree.
fn describe(workspace: &Path, tree: &Path) -> anyhow::Result<PathBuf> {
    let build = workspace.join(BUILD);
    let output = build.join("doc");
    let mut doc = cargo();
    doc.args(["doc", "--lib", "--no-deps", "--locked", "--target-dir"]);
    doc.arg(build);
    doc.args(libraries(tree)?.iter().flat_map(|name| ["-p", name]));
    doc.env("RUSTC_BOOTSTRAP", "1")
        .env("RUSTDOCFLAGS", RUSTDOC_FLAGS);
    run_visibly(doc.current_dir(tree))?;
    Ok(output)
}

fn json_files(directory: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory)? {
        files.push(entry?.path());
    }
    files.retain(|path| path.extension().is_some_and(|it| it == "json"));
    files.sort();
    ensure!(!files.is_empty(), "{} is empty", directory.display());
    Ok(files)
}

/// The packages that have a library, without those of tests and benchmarks.
fn libraries(tree: &Path) -> anyhow::Result<Vec<String>> {
    let list = ["metadata", "--no-deps", "--format-version=1"];
    let metadata: Value =
        serde_json::from_str(&run_quietly(cargo().args(list).current_dir(tree))?)?;
    let is_product = |target: &Value| {
        let path = Path::new(target["src_path"].as_str().unwrap_or_default());
        let is_below = |dir| path.starts_with(tree.join(dir));
        target["kind"][0] == "lib" && !is_below("tests") && !is_below("benches")
    };
    let has_library = |package: &&Value| {
        let targets = package["targets"].as_array();
        targets.is_some_and(|all| all.iter().any(is_product))
    };
    let packages = metadata["packages"].as_array().into_iter().flatten();
    Ok(packages
        .filter(has_library)
        .filter_map(|it| Some(it["name"].as_str()?.to_owned()))
        .collect())
}

#[test]
fn only_reports_of_missing_items_are_left_to_the_list_of_promises() {
    let missing = "--- failure enum_missing: pub enum removed or renamed ---\n";
    let other = "--- failure enum_variant_missing: pub enum variant removed or renamed ---\n";
    assert!(names_only_missing_items(missing));
    assert!(!names_only_missing_items(&format!("{missing}{other}")));
    assert!(!names_only_missing_items("error: failed to parse rustdoc"));
}
