//! The licences of the crates that are linked into a product, with the texts that those crates ship.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};

use super::crates::Crate;

const HEADER: &str = "Pintle is linked with Rust's standard library (MIT OR Apache-2.0; Copyright The Rust Project \
Contributors) and with the crates below. The source of each is at https://crates.io/crates/NAME/VERSION.\n\n";
/// How the names of licence files begin, in upper case.
const NAMES: [&str; 6] = [
    "COPYING",
    "COPYRIGHT",
    "LICENCE",
    "LICENSE",
    "NOTICE",
    "UNLICENSE",
];

/// A list of the crates from registries, followed by each distinct text with the crates that have it.
pub(super) fn collect(workspace: &Path, crates: &[Crate]) -> anyhow::Result<String> {
    let mut document = HEADER.to_owned();
    let mut texts: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for linked in crates.iter().filter(|it| it.source.is_some()) {
        let title = format!("{} {}", linked.name, linked.version);
        let directory = linked.manifest_path.parent().unwrap_or(workspace);
        let files = files(directory, true)
            .with_context(|| format!("failed to read {}", directory.display()))?;
        ensure!(
            linked.license.is_some() || !files.is_empty(),
            "the crate {title} has no licence: replace it"
        );
        let license = linked.license.as_deref().unwrap_or("see its text below");
        write!(document, "{title}: {license}")?;
        if files.is_empty() && !linked.authors.is_empty() {
            write!(document, "; by {}", linked.authors.join(", "))?;
        }
        document.push('\n');
        for file in files {
            let text =
                fs::read(&file).with_context(|| format!("failed to read {}", file.display()))?;
            let text = String::from_utf8_lossy(&text).trim_matches('\n').to_owned();
            texts.entry(text).or_default().insert(title.clone());
        }
    }
    let rule = "=".repeat(80);
    for (text, crates) in texts {
        let crates = Vec::from_iter(crates).join("\n");
        write!(document, "\n{rule}\n{crates}\n{rule}\n\n{text}\n")?;
    }
    Ok(document)
}

/// The licence files in a directory. A crate keeps bundled C code, such as jemalloc, with its licence one level down.
fn files(directory: &Path, is_top: bool) -> std::io::Result<Vec<PathBuf>> {
    let is_license = |path: &Path| {
        let name = path
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .to_uppercase();
        NAMES.iter().any(|start| name.starts_with(start)) && !name.ends_with(".RS")
    };
    let mut found = Vec::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.is_dir() && is_top {
            found.extend(files(&path, false)?);
        } else if path.is_file() && (is_license(&path) || (!is_top && is_license(directory))) {
            found.push(path);
        }
    }
    Ok(found)
}
