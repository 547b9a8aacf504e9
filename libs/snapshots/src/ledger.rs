//! The names of the scheduled snapshots that a store has taken. Retention deletes no others.
//!
//! The IDs in a name do not prove whose snapshot it is: a store that is founded again with the same CA, or restored
//! twice by `etcdutl`, gets the same ones. The ledger lies inside the store's directory, so it is lost with the store.

#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::Context;

use crate::name::Name;

/// One name on each line, the oldest first.
const FILE: &str = "pintle.scheduled-snapshots";
/// Names that are kept beyond the retention, for snapshots in a bucket or on a disk that is unavailable for a while.
const SPARE_NAMES: usize = 1000;

/// The names, in memory.
#[derive(Clone)]
pub struct Ledger {
    path: PathBuf,
    names: Vec<Name>,
    /// How many of the first names are from before this start.
    inherited: usize,
    is_saved: bool,
}

impl Ledger {
    /// Reads the ledger in a store's `member` directory. If there is none, it begins with the `adopted` names.
    pub fn open(directory: &Path, adopted: Vec<Name>) -> anyhow::Result<Self> {
        let path = directory.join(FILE);
        let (names, is_saved): (Vec<Name>, _) = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => (adopted, false),
            bytes => {
                let bytes = bytes.with_context(|| format!("failed to read {}", path.display()))?;
                let text = String::from_utf8_lossy(&bytes);
                (text.lines().filter_map(Name::parse).collect(), true)
            }
        };
        Ok(Self {
            path,
            inherited: names.len(),
            names,
            is_saved,
        })
    }

    /// Whether the store took this snapshot.
    pub fn contains(&self, name: &Name) -> bool {
        self.names.contains(name)
    }

    /// The names, the first taken first.
    pub fn names(&self) -> &[Name] {
        &self.names
    }

    /// Those of `names` that it has, in its own order.
    pub fn order(&self, names: &[Name]) -> Vec<Name> {
        self.names
            .iter()
            .filter(|it| names.contains(it))
            .cloned()
            .collect()
    }

    /// Whether the store took this snapshot before the ledger was opened.
    pub fn is_inherited(&self, name: &Name) -> bool {
        self.names[..self.inherited].contains(name)
    }

    /// Whether the store's last `count` snapshots are all among `found`.
    pub fn are_last_among(&self, count: usize, found: &[Name]) -> bool {
        let mut last = self.names.iter().rev().take(count);
        last.all(|name| found.contains(name))
    }

    /// Adds a new snapshot, in memory.
    pub fn add(&mut self, name: Name, retention: usize) {
        self.names.push(name);
        let excess = self.names.len().saturating_sub(retention + SPARE_NAMES);
        self.names.drain(..excess);
        self.inherited = self.inherited.saturating_sub(excess);
        self.is_saved = false;
    }

    /// Writes the ledger if it has changed.
    pub fn save(&mut self) -> anyhow::Result<()> {
        if !self.is_saved {
            let text: String = self.names.iter().map(|name| format!("{name}\n")).collect();
            osutil::fs::write_private(&self.path, text.as_bytes())
                .with_context(|| format!("failed to write {}", self.path.display()))?;
            self.is_saved = true;
        }
        Ok(())
    }
}
