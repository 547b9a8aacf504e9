//! `cargo xtask structure`: finds import cycles, broken layers, files that no target compiles, and tests that no target runs.

mod cycles;
mod imports;
mod layers;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};

use crate::source::{self, Module, Tests, tokens};

/// The binary whose top-level modules are layers.
const LAYERED: &str = "pintle";
/// The crates whose top-level folders are layers, so that cycles are also sought within them.
const GROUPED: [&str; 2] = [LAYERED, "kubelet"];
/// The most sibling files that may import each other in a cycle, where cycles are allowed at all. Lower it when the largest
/// one shrinks.
const CYCLE_FILES_MAX: usize = 12;

/// Prints the largest cycle, and fails with a list of all problems in the workspace's structure.
pub(crate) fn check(workspace: &Path) -> anyhow::Result<()> {
    let Survey {
        problems,
        largest_cycle,
    } = survey(workspace)?;
    if let Some(cycle) = largest_cycle {
        writeln!(io::stdout(), "The largest cycle: {cycle}")?;
    }
    ensure!(problems.is_empty(), "{}", problems.join("\n"));
    Ok(())
}

struct Survey {
    problems: Vec<String>,
    /// A description of the largest cycle between sibling files.
    largest_cycle: Option<String>,
}

fn survey(workspace: &Path) -> anyhow::Result<Survey> {
    let root = fs::canonicalize(workspace).context("failed to find the workspace")?;
    let name = |file: &Path| {
        file.strip_prefix(&root)
            .unwrap_or(file)
            .display()
            .to_string()
    };
    let mut problems = Vec::new();
    let (mut largest_cycle, mut largest_size) = (None, 0);
    let mut compiled = BTreeSet::new();
    let mut unit_tests = Coverage::default();
    let mut doctests = Coverage::default();
    for target in source::packages(&root)?.iter().flat_map(|it| &it.targets) {
        let modules = target.modules(Tests::Include)?;
        if target.is("lib") || target.is("bin") {
            let file = name(&target.src_path);
            let imports = imports::find(&modules);
            let mut cycles = cycles::find(&imports, &[]);
            let layers = layers::of(&modules);
            if GROUPED.contains(&target.name.as_str()) {
                for layer in &layers {
                    cycles.extend(cycles::find(&imports, std::slice::from_ref(layer)));
                }
            }
            if target.is("bin") && target.name == LAYERED {
                let violations = layers::violations(&imports, &layers);
                problems.extend(violations.iter().map(|it| format!("in {file}, {it}")));
            }
            for cycle in cycles {
                problems.push(format!("{file} has an import cycle: {cycle}"));
            }
            let siblings = cycles::largest(&imports);
            let size = siblings.len();
            let cycle = format!(
                "in {file}, {size} siblings import each other: {}",
                siblings.join(", ")
            );
            if size > CYCLE_FILES_MAX {
                problems.push(format!("{cycle}; at most {CYCLE_FILES_MAX} may"));
            }
            if size > largest_size {
                (largest_cycle, largest_size) = (Some(cycle), size);
            }
        }
        for module in modules {
            // An integration test with `test = false` is a suite that is run by name.
            if target.test || target.is("test") {
                unit_tests.run.insert(module.file.clone());
            } else if has_test(&module) {
                unit_tests.skipped.insert(module.file.clone());
            }
            if target.doctest {
                doctests.run.insert(module.file.clone());
            } else if target.is("lib") && has_doctest(&module.file)? {
                doctests.skipped.insert(module.file.clone());
            }
            compiled.insert(module.file);
        }
    }
    for file in source::tracked(&root, "rs")? {
        // The recipes of that suite build their own sources.
        if !compiled.contains(&file) && !file.starts_with(root.join("tests/apps/programs")) {
            problems.push(format!("{} belongs to no target", name(&file)));
        }
    }
    for (kind, coverage) in [("test", unit_tests), ("doctest", doctests)] {
        for file in coverage.skipped.difference(&coverage.run) {
            let file = name(file);
            problems.push(format!(
                "{file} has a {kind}, but its target has `{kind} = false`"
            ));
        }
    }
    Ok(Survey {
        problems,
        largest_cycle,
    })
}

/// The files whose tests a target runs or skips. Several targets can share a file, and one that runs them is enough.
#[derive(Default)]
struct Coverage {
    run: BTreeSet<PathBuf>,
    skipped: BTreeSet<PathBuf>,
}

/// Looks for `#[test]` and the like of `#[tokio::test]`, also within macros.
fn has_test(module: &Module) -> bool {
    let mut found = false;
    for item in &module.items {
        tokens::walk(item, &mut |level| {
            let mut words = tokens::attributes(level).flatten();
            found |= words.any(|it| tokens::is_word(&it, "test"));
        });
    }
    found
}

/// Looks for a fenced block in a doc comment that rustdoc would compile.
fn has_doctest(file: &Path) -> anyhow::Result<bool> {
    let text =
        fs::read_to_string(file).with_context(|| format!("failed to read {}", file.display()))?;
    let fences = text.lines().map(str::trim_start).filter_map(|line| {
        let comment = line.strip_prefix("///").or(line.strip_prefix("//!"))?;
        comment.trim().strip_prefix("```")
    });
    let is_rust = |tag: &str| {
        matches!(
            tag,
            "" | "rust" | "no_run" | "should_panic" | "compile_fail"
        ) || tag.starts_with("edition")
    };
    Ok(fences
        .step_by(2)
        .any(|tags| tags.split([',', ' ']).all(is_rust)))
}
