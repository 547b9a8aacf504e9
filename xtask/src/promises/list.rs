//! The list files. A line is `owner: member member …`, and the owner and each of its members are one entry each.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use anyhow::Context as _;

const GONE: &str =
    "are gone; restore them, or unlist them and give the upgrade step in CHANGELOG.md";
const NEW: &str = "are new; list them with `cargo xtask promises --add`";

/// Pairs of an owner and a member. The empty member stands for the owner itself.
type Entries = BTreeSet<(String, String)>;

/// The entries that exist now.
#[derive(Default)]
pub(super) struct Offered(Entries);

impl Offered {
    /// Adds an entry that must be listed.
    pub(super) fn add(&mut self, owner: &str, member: &str) {
        insert(&mut self.0, owner, member);
    }

    #[cfg(test)]
    pub(super) fn lines(&self) -> Vec<String> {
        render(&self.0).lines().map(str::to_owned).collect()
    }
}

/// Describes the listed entries that are gone, and the offered ones that are not listed.
pub(super) fn differences(file: &Path, offered: &Offered) -> anyhow::Result<Vec<String>> {
    let listed = parse(&read(file)?);
    let gone = &listed - &offered.0;
    let new = &offered.0 - &listed;
    let mut problems = Vec::new();
    for (entries, verdict) in [(gone, GONE), (new, NEW)] {
        if !entries.is_empty() {
            let lines = render(&entries);
            problems.push(format!(
                "{}: these entries {verdict}\n{lines}",
                file.display()
            ));
        }
    }
    Ok(problems)
}

/// Adds the new entries to a list. The file must exist, so that deleting it is no way to drop entries.
pub(super) fn extend(file: &Path, offered: &Offered) -> anyhow::Result<()> {
    let entries = &parse(&read(file)?) | &offered.0;
    fs::write(file, render(&entries)).with_context(|| format!("failed to write {}", file.display()))
}

pub(super) fn read(file: &Path) -> anyhow::Result<String> {
    fs::read_to_string(file).with_context(|| format!("failed to read {}", file.display()))
}

fn insert(entries: &mut Entries, owner: &str, member: &str) {
    entries.extend(["", member].map(|it| (owner.to_owned(), it.to_owned())));
}

fn parse(text: &str) -> Entries {
    let mut entries = Entries::new();
    for line in text.lines().filter(|line| !line.is_empty()) {
        let (owner, members) = line.split_once(": ").unwrap_or((line, ""));
        for member in members.split(' ') {
            insert(&mut entries, owner, member);
        }
    }
    entries
}

fn render(entries: &Entries) -> String {
    let mut text = String::new();
    for line in Vec::from_iter(entries).chunk_by(|one, other| one.0 == other.0) {
        text += &line[0].0;
        let members = line.iter().map(|it| &it.1).filter(|it| !it.is_empty());
        for (position, member) in members.enumerate() {
            text += if position == 0 { ": " } else { " " };
            text += member;
        }
        text.push('\n');
    }
    text
}
