//! Linters for the files that are not Rust: shellcheck; gofmt and go vet; ruff, and mypy outside `tests`.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, ensure};

use crate::run_quietly;

const EXEMPT: &str = include_str!("exempt.txt");

/// Directories that hold no source files of this project.
const SKIPPED: [&str; 4] = [".git", "target", "node_modules", "pintle-data"];

/// Installed from PyPI into `target/lint` when there is a Python file to check.
const PYTHON_TOOLS: [&str; 2] = ["ruff==0.12.0", "mypy==1.16.1"];

/// Checks every shell script, and every Go and Python file that is not exempt. Go modules that have not changed since
/// the commit `vetted` are not vetted again.
pub(super) fn run(workspace: &Path, vetted: Option<&str>) -> anyhow::Result<()> {
    let mut files = Vec::new();
    collect(workspace, Path::new(""), &mut files)?;
    files.retain(|file| !EXEMPT.lines().any(|exempt| file == Path::new(exempt)));
    let with = |extension: &str| -> Vec<&Path> {
        let all = files.iter().map(PathBuf::as_path);
        let matches = |file: &&Path| file.extension().is_some_and(|found| found == extension);
        all.filter(matches).collect()
    };
    let mut shellcheck = Command::new("shellcheck");
    shellcheck.args([".ci/run", "try", "exercises/run"]);
    shellcheck.args(with("sh"));
    run_in(workspace, &mut shellcheck)?;
    go(workspace, &with("go"), vetted)?;
    python(workspace, &with("py"))
}

fn go(workspace: &Path, files: &[&Path], vetted: Option<&str>) -> anyhow::Result<()> {
    if files.is_empty() {
        return Ok(());
    }
    let unformatted = run_in(workspace, Command::new("gofmt").arg("-l").args(files))?;
    ensure!(unformatted.is_empty(), "run gofmt -w on:\n{unformatted}");
    let packages: BTreeSet<&Path> = files.iter().filter_map(|file| file.parent()).collect();
    for package in packages {
        if vetted.is_some_and(|commit| is_module_unchanged(&workspace.join(package), commit)) {
            continue;
        }
        let mut vet = Command::new("go");
        vet.args(["vet", "-mod=readonly", "."]);
        // The module of the real programs names a newer Go.
        vet.env("GOTOOLCHAIN", "auto");
        vet.envs(crate::peers::test_environment(workspace)?);
        run_in(&workspace.join(package), &mut vet)?;
    }
    Ok(())
}

/// False also if git cannot tell, as in a shallow clone.
fn is_module_unchanged(package: &Path, commit: &str) -> bool {
    let Some(module) = package.ancestors().find(|it| it.join("go.mod").exists()) else {
        return false;
    };
    let lists_nothing = |arguments: [&str; 3]| {
        let listed = run_in(
            module,
            Command::new("git").args(arguments).args(["--", "."]),
        );
        listed.is_ok_and(|files| files.is_empty())
    };
    lists_nothing(["diff", "--name-only", commit])
        && lists_nothing(["ls-files", "--others", "--exclude-standard"])
}

fn python(workspace: &Path, files: &[&Path]) -> anyhow::Result<()> {
    if files.is_empty() {
        return Ok(());
    }
    let environment = workspace.join("target/lint");
    let tool = |name: &str| Command::new(environment.join("bin").join(name));
    let venv = ["-m", "venv", "target/lint"];
    run_in(workspace, Command::new("python3").args(venv))?;
    run_in(workspace, tool("pip").arg("install").args(PYTHON_TOOLS))?;
    let check = ["check", "--no-cache"];
    run_in(workspace, tool("ruff").args(check).args(files))?;
    // One at a time: mypy rejects two scripts of the same name.
    for file in files.iter().filter(|file| !file.starts_with("tests")) {
        let strict = ["--strict", "--cache-dir=target/lint/cache"];
        run_in(workspace, tool("mypy").args(strict).arg(file))?;
    }
    Ok(())
}

fn run_in(directory: &Path, command: &mut Command) -> anyhow::Result<String> {
    run_quietly(command.current_dir(directory))
}

/// Adds the files below `directory`, as paths relative to `workspace`.
fn collect(workspace: &Path, directory: &Path, files: &mut Vec<PathBuf>) -> anyhow::Result<()> {
    let entries = fs::read_dir(workspace.join(directory))
        .with_context(|| format!("failed to list {}", directory.display()))?;
    for entry in entries {
        let entry = entry?;
        let name = entry.file_name();
        if !entry.file_type()?.is_dir() {
            files.push(directory.join(name));
        } else if !SKIPPED.iter().any(|skipped| name == *skipped) {
            collect(workspace, &directory.join(name), files)?;
        }
    }
    Ok(())
}

#[test]
fn new_scripts_are_checked_and_exempt_ones_are_not() {
    let tree = tempfile::tempdir().unwrap();
    let write = |path: &str, text: &str| {
        let path = tree.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    };
    let failure = || format!("{:#}", run(tree.path(), Some("HEAD")).unwrap_err());
    write(".ci/run", "#!/bin/sh\ntrue\n");
    write("exercises/run", "#!/bin/sh\ntrue\n");
    write("try", "#!/bin/sh\ntrue\n");
    write("xtask/kinds/main.go", "not Go");
    write("target/built.sh", "#!/bin/sh\nrm $1\n");
    run(tree.path(), Some("HEAD")).unwrap();

    write("new/go.mod", "module new\n\ngo 1.24\n");
    write("new/a.go", "package   a\n");
    assert!(failure().contains("gofmt -w on:\nnew/a.go"));
    write("new/a.go", "package a\n\nfunc F(x int) { x = x }\n");
    assert!(failure().contains("self-assignment"));
    write("new/a.sh", "#!/bin/sh\nrm $1\n");
    assert!(failure().contains("SC2086"));
}
