//! What the guest runs: a script, and the files of this machine that it needs.
//!
//! Files keep their absolute paths in the guest, because test binaries have those paths compiled in.

use std::collections::BTreeSet;
use std::fs;
use std::io::Read as _;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context as _, ensure};
use serde_json::Value;

use super::{pack, remove_tree};
use crate::partition::Partition;
use crate::{cargo, peers, run_quietly};

/// The name of the job's disk in the guest's directory.
pub(super) const DISK: &str = "job.img";

/// A test binary that runs containers.
#[derive(Clone, Copy, PartialEq, clap::ValueEnum)]
pub(super) enum Target {
    /// node/runtime/tests/cri
    Cri,
    /// tests/node
    Node,
    /// tests/drills
    Drills,
}

/// A script and its files.
pub(super) struct Job {
    script: String,
    files: BTreeSet<PathBuf>,
    /// Added to the kernel's command line.
    pub(super) kernel_arguments: &'static str,
}

impl Job {
    /// A job that runs a bash command.
    pub(super) fn command(command: &str) -> Self {
        Self {
            script: format!("{command}\n"),
            files: BTreeSet::new(),
            kernel_arguments: "",
        }
    }

    /// A job that runs a bash command in a directory.
    pub(super) fn command_in(directory: &Path, command: &str) -> Self {
        let directory = quote(&directory.to_string_lossy());
        Self::command(&format!("cd {directory} && {command}"))
    }

    /// Builds the test binaries. The job runs them all, one test at a time, and fails if one fails.
    pub(super) fn tests(
        workspace: &Path,
        targets: &[Target],
        filters: &[String],
        partition: Partition,
    ) -> anyhow::Result<Self> {
        let mut job = Self::command("status=0");
        if targets.contains(&Target::Node) || targets.contains(&Target::Drills) {
            let directory = peers::directory(workspace)?;
            job.copy(&directory.join("kubectl"))?;
            job.copy(&directory.join("etcdctl"))?;
            job.copy(&workspace.join("tests/support/fixtures"))?;
            job.copy(&workspace.join("try"))?;
            let directory = quote(&directory.to_string_lossy());
            job.script += &format!("export PINTLE_PEERS_DIR={directory}\n");
        }
        if targets.contains(&Target::Drills) {
            job.copy(&workspace.join("docs/examples"))?;
        }
        for variable in ["PINTLE_TEST_PINTLE", "PINTLE_TEST_PINTLE_RUNTIME"] {
            if let Some(program) = std::env::var_os(variable) {
                let program = fs::canonicalize(program)
                    .with_context(|| format!("failed to find {variable}"))?;
                job.copy(&program)?;
                job.script += &format!("export {variable}={}\n", quote(&program.to_string_lossy()));
            }
        }
        for artifact in build(workspace, targets)?.lines() {
            let artifact: Value = serde_json::from_str(artifact).unwrap_or_default();
            let Some(executable) = artifact["executable"].as_str() else {
                continue;
            };
            job.copy(Path::new(executable))?;
            if artifact["profile"]["test"] == true {
                job.script += &test_script(executable, filters, partition);
            }
        }
        job.script += "exit $status\n";
        Ok(job)
    }

    /// Adds a file or a directory.
    pub(super) fn copy(&mut self, path: &Path) -> anyhow::Result<()> {
        ensure!(path.exists(), "{} does not exist", path.display());
        // `..` would lead out of the job's tree.
        let has_parent = path.components().any(|part| part.as_os_str() == "..");
        self.files.insert(match has_parent {
            true => fs::canonicalize(path)?,
            false => std::path::absolute(path)?,
        });
        Ok(())
    }

    /// Writes the job's disk into `directory`.
    pub(super) fn write(&self, directory: &Path) -> anyhow::Result<()> {
        let tree = directory.join("job");
        remove_tree(&tree)?;
        fs::create_dir_all(tree.join("files"))?;
        fs::write(tree.join("run"), &self.script)?;
        for file in &self.files {
            copy_tree(file, &tree.join("files").join(file.strip_prefix("/")?))
                .with_context(|| format!("failed to copy {}", file.display()))?;
        }
        pack(&tree, &directory.join(DISK))
    }
}

/// The lines of bash that run a part of one binary's tests. Without any name, libtest would run them all.
fn test_script(executable: &str, filters: &[String], partition: Partition) -> String {
    let executable = quote(executable);
    let filters = Vec::from_iter(filters.iter().map(|filter| quote(filter))).join(" ");
    let part = partition.line_filter();
    format!(
        "all=$({executable} --list {filters}) || status=1\n\
         tests=$(sed -n 's/: test$//p' <<<\"$all\" | {part})\n\
         [ -z \"$tests\" ] || {executable} --test-threads=1 --color=never --exact $tests || status=1\n"
    )
}

/// Builds the test binaries and the programs of their packages, and returns cargo's JSON messages.
fn build(workspace: &Path, targets: &[Target]) -> anyhow::Result<String> {
    let mut build = cargo();
    build.args(["test", "--workspace", "--no-run"]);
    build.arg("--message-format=json-render-diagnostics");
    build.args(targets.iter().map(|target| match target {
        Target::Cri => "--test=cri",
        Target::Node => "--test=node",
        Target::Drills => "--test=drills",
    }));
    run_quietly(build.current_dir(workspace).stderr(Stdio::inherit()))
}

/// Copies a file or a directory. Programs lose their debug information, which is most of their size.
fn copy_tree(from: &Path, to: &Path) -> anyhow::Result<()> {
    fs::create_dir_all(to.parent().unwrap_or(to))?;
    if from.is_dir() {
        fs::create_dir_all(to)?;
        for entry in fs::read_dir(from)? {
            let entry = entry?;
            let to = to.join(entry.file_name());
            match entry.file_type()?.is_symlink() {
                true => symlink(fs::read_link(entry.path())?, to)?,
                false => copy_tree(&entry.path(), &to)?,
            }
        }
    } else if is_elf(from)? {
        run_quietly(
            Command::new("strip")
                .args(["--strip-debug", "-o"])
                .args([to, from]),
        )?;
    } else {
        fs::copy(from, to)?;
    }
    Ok(())
}

fn is_elf(file: &Path) -> std::io::Result<bool> {
    let mut magic = Vec::new();
    fs::File::open(file)?.take(4).read_to_end(&mut magic)?;
    Ok(magic == b"\x7fELF")
}

/// Quotes a word for bash.
fn quote(word: &str) -> String {
    format!("'{}'", word.replace('\'', r"'\''"))
}

#[test]
fn a_test_runs_in_one_part_only() {
    let executable = std::env::current_exe().unwrap();
    for (part, runs) in [("1/2", 1), ("2/2", 0)] {
        let script = test_script(
            executable.to_str().unwrap(),
            &["a_quoted_word".into()],
            part.parse().unwrap(),
        );
        let printed = run_quietly(Command::new("bash").args(["-c", &script])).unwrap();
        assert_eq!(printed.matches(" ... ok").count(), runs, "{printed}");
    }
}

#[test]
fn a_quoted_word_reaches_the_program_unchanged() {
    let word = "it's  a $(path) with \"quotes\" \\ *";
    let script = format!("printf %s {}", quote(word));
    let printed = run_quietly(Command::new("bash").args(["-c", &script]));
    assert_eq!(printed.unwrap(), word);
}
