//! The workspace's source code as targets, modules and the tokens of their items. Nothing is compiled.

#[cfg(test)]
pub(crate) mod fixture;
pub(crate) mod tokens;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, anyhow};
use proc_macro2::{TokenStream, TokenTree};
use serde::Deserialize;

use crate::{cargo, run_quietly};

/// A package, as `cargo metadata` describes it.
#[derive(Deserialize)]
pub(crate) struct Package {
    pub(crate) targets: Vec<Target>,
    manifest_path: PathBuf,
}

/// A library, program, test, example, benchmark or build script.
#[derive(Deserialize)]
pub(crate) struct Target {
    pub(crate) name: String,
    pub(crate) src_path: PathBuf,
    pub(crate) test: bool,
    pub(crate) doctest: bool,
    kind: Vec<String>,
}

/// A module, in its own file or inline.
pub(crate) struct Module {
    /// The path below the crate's root.
    pub(crate) path: Vec<String>,
    pub(crate) file: PathBuf,
    /// Whether it is compiled only for tests.
    pub(crate) is_test: bool,
    /// The tokens of each item. The declarations of inline modules have empty bodies.
    pub(crate) items: Vec<Vec<TokenTree>>,
}

/// Whether to read the modules under `#[cfg(test)]`.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Tests {
    Include,
    Skip,
}

/// Lists the members of the workspace.
pub(crate) fn packages(workspace: &Path) -> anyhow::Result<Vec<Package>> {
    #[derive(Deserialize)]
    struct Metadata {
        packages: Vec<Package>,
    }
    let arguments = ["metadata", "--no-deps", "--format-version=1"];
    let json = run_quietly(cargo().args(arguments).current_dir(workspace))?;
    let metadata: Metadata =
        serde_json::from_str(&json).context("failed to parse cargo's metadata")?;
    Ok(metadata.packages)
}

/// Lists the files with an extension that git tracks below a directory.
pub(crate) fn tracked(directory: &Path, extension: &str) -> anyhow::Result<Vec<PathBuf>> {
    let mut git = Command::new("git");
    git.args(["ls-files", "-z", &format!("*.{extension}")]);
    let names = run_quietly(git.current_dir(directory))?;
    let files = names.split_terminator('\0').map(|it| directory.join(it));
    let files = files.filter(|file| file.exists());
    files.map(|file| canonical(&file)).collect()
}

/// Reads a file as Rust tokens.
pub(crate) fn read(file: &Path) -> anyhow::Result<TokenStream> {
    let name = file.display();
    let text = fs::read_to_string(file).with_context(|| format!("failed to read {name}"))?;
    let tokens = text.parse();
    tokens.map_err(|error| anyhow!("failed to parse {name}: {error}"))
}

impl Package {
    pub(crate) fn directory(&self) -> &Path {
        parent(&self.manifest_path)
    }
}

impl Target {
    /// Whether the target is of a kind, such as `lib` or `bin`.
    pub(crate) fn is(&self, kind: &str) -> bool {
        self.kind.iter().any(|it| it == kind)
    }

    /// Reads all modules of the target.
    pub(crate) fn modules(&self, tests: Tests) -> anyhow::Result<Vec<Module>> {
        let root = Module {
            path: Vec::new(),
            file: canonical(&self.src_path)?,
            is_test: false,
            items: tokens::items(read(&self.src_path)?),
        };
        let directory = parent(&self.src_path);
        with_descendants(root, directory, directory, tests)
    }
}

/// The files of the module's children are in `directory`, and its `#[path]` attributes are relative to `base`.
fn with_descendants(
    mut module: Module,
    directory: &Path,
    base: &Path,
    tests: Tests,
) -> anyhow::Result<Vec<Module>> {
    let mut modules = Vec::new();
    for item in &mut module.items {
        let Some(name) = tokens::module_name(item) else {
            continue;
        };
        let body = tokens::take_body(item);
        let is_test = module.is_test || tokens::is_for_tests(item);
        if is_test && tests == Tests::Skip {
            continue;
        }
        let child = |file, body| Module {
            path: [&module.path[..], std::slice::from_ref(&name)].concat(),
            file,
            is_test,
            items: tokens::items(body),
        };
        let explicit = tokens::path_attribute(item).map(|path| base.join(path));
        let below = directory.join(&name);
        modules.extend(if let Some(body) = body {
            let below = explicit.unwrap_or(below);
            with_descendants(child(module.file.clone(), body), &below, &below, tests)?
        } else {
            let explicit = explicit.or(Some(below.join("mod.rs")).filter(|it| it.exists()));
            let file = explicit.clone().unwrap_or(below.with_extension("rs"));
            // A target without tests can include a file by path, and then looks for its tests in the wrong place.
            if is_test && !file.exists() {
                continue;
            }
            let below = explicit.as_deref().map_or(below.as_path(), parent);
            let child = child(canonical(&file)?, read(&file)?);
            with_descendants(child, below, parent(&file), tests)?
        });
    }
    modules.push(module);
    Ok(modules)
}

fn canonical(file: &Path) -> anyhow::Result<PathBuf> {
    fs::canonicalize(file).with_context(|| format!("failed to find {}", file.display()))
}

fn parent(file: &Path) -> &Path {
    file.parent().unwrap_or(file)
}
