//! The hashes that results are recorded under.
//!
//! They cover files as they are in the working tree, whether committed or not, and nothing about the checkout's place
//! or history. So a result holds on another machine, and for a later commit that changes other files.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::os::unix::ffi::OsStringExt as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, ensure};
use sha2::{Digest as _, Sha256};

use super::table::{Job, Table};
use crate::checkout::git;
use crate::run_quietly;

/// The keys of all set-ups and shards.
pub(super) struct Keys {
    setups: BTreeMap<String, String>,
    shards: BTreeMap<String, String>,
}

impl Keys {
    pub(super) fn compute(workspace: &Path, table: &Table) -> anyhow::Result<Self> {
        let product = hash(&[
            toolchain(workspace)?,
            hash_files(workspace, &table.product)?,
        ]);
        let mut known = BTreeMap::new();
        let mut hash_sources = |sources: &[String]| {
            let mut parts = vec![product.clone()];
            for source in sources {
                if !known.contains_key(source) {
                    known.insert(
                        source.clone(),
                        hash_files(workspace, pathspecs(table, source))?,
                    );
                }
                parts.push(known[source].clone());
            }
            anyhow::Ok(hash(&parts))
        };
        let mut setups = BTreeMap::new();
        for (name, setup) in &table.setups {
            let parts = [hash_sources(&setup.sources)?, serde_json::to_string(setup)?];
            setups.insert(name.clone(), hash(&parts));
        }
        let mut shards = BTreeMap::new();
        for job in table.jobs() {
            let mut parts = vec![hash_sources(&job.suite.sources)?, definition(table, job)?];
            parts.extend(job.suite.setup.iter().map(|name| setups[name].clone()));
            shards.insert(job.id(), hash(&parts));
        }
        Ok(Self { setups, shards })
    }

    pub(super) fn of_setup(&self, name: &str) -> &str {
        &self.setups[name]
    }

    pub(super) fn of(&self, job: Job<'_>) -> &str {
        &self.shards[&job.id()]
    }

    /// Fails if the shard's key is another by now, since it is then unknown what was built or tested.
    pub(super) fn check_unchanged(&self, workspace: &Path, job: Job<'_>) -> anyhow::Result<()> {
        let now = Self::compute(workspace, &Table::read(workspace)?)?;
        let id = job.id();
        ensure!(
            now.shards.get(&id) == self.shards.get(&id),
            "the sources of {id} have changed during the run, so it gets no result"
        );
        Ok(())
    }
}

/// The hash of what a shard runs, and of what counts as its pass.
pub(super) fn definition(table: &Table, job: Job<'_>) -> anyhow::Result<String> {
    Ok(hash(&[
        job.shard.run.clone(),
        job.suite.is_build.to_string(),
        serde_json::to_string(&table.expected.of(&job.suite.name))?,
    ]))
}

/// The pathspecs of a group, or else the source itself.
pub(super) fn pathspecs<'a>(table: &'a Table, source: &'a String) -> &'a [String] {
    table
        .groups
        .get(source)
        .map_or(std::slice::from_ref(source), Vec::as_slice)
}

/// The files that match and that git does not ignore, in order.
pub(super) fn files(workspace: &Path, pathspecs: &[String]) -> anyhow::Result<Vec<String>> {
    let mut arguments = vec![
        "ls-files",
        "-z",
        "--cached",
        "--others",
        "--exclude-standard",
        "--",
    ];
    arguments.extend(pathspecs.iter().map(String::as_str));
    let listed = git(workspace, &arguments)?;
    let mut files = Vec::from_iter(listed.split_terminator('\0').map(str::to_owned));
    ensure!(
        !files.is_empty(),
        "no file matches the sources {}",
        pathspecs.join(" ")
    );
    files.sort();
    Ok(files)
}

fn hash_files(workspace: &Path, pathspecs: &[String]) -> anyhow::Result<String> {
    let mut parts = Vec::new();
    for name in files(workspace, pathspecs)? {
        match hash_file(&workspace.join(&name)) {
            Ok(hash) => parts.extend([name, hash]),
            // Git lists a deleted file until the deletion is staged.
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => return Err(error).context(format!("failed to read {name}")),
        }
    }
    Ok(hash(&parts))
}

fn hash_file(path: &Path) -> std::io::Result<String> {
    let metadata = fs::symlink_metadata(path)?;
    if metadata.is_symlink() {
        return Ok(hash(&[fs::read_link(path)?.into_os_string().into_vec()]));
    }
    let is_executable = metadata.permissions().mode() & 0o100 != 0;
    Ok(hash(&[vec![is_executable.into()], fs::read(path)?]))
}

/// The compiler's version, commit and host.
fn toolchain(workspace: &Path) -> anyhow::Result<String> {
    let rustc = std::env::var_os("RUSTC").unwrap_or_else(|| "rustc".into());
    run_quietly(Command::new(rustc).arg("-vV").current_dir(workspace))
}

fn hash(parts: &[impl AsRef<[u8]>]) -> String {
    let mut hasher = Sha256::new();
    for part in parts {
        hasher.update((part.as_ref().len() as u64).to_be_bytes());
        hasher.update(part);
    }
    hasher.finalize()[..8]
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect()
}
