//! A cluster's lines in the host's `/etc/hosts`. Each ends in a comment that names the cluster's directory:
//!
//! ```text
//! 10.112.0.1 kubernetes.default.dev.pintle.internal # pintle /var/lib/pintle-clusters/dev
//! ```
//!
//! The file is changed in place, so it stays the link or mount that it may be, with its owner and labels. Our lines
//! go to the end, and nothing ahead of the first changed byte is written. After each step the file is valid and has
//! all other lines. Removing lines needs no space.

#[cfg(test)]
mod tests;

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::net::IpAddr;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use anyhow::Context;

use super::state::Home;

const PATH: &str = "/etc/hosts";

pub(super) struct Entry {
    pub(super) address: IpAddr,
    pub(super) name: String,
}

/// Replaces a cluster's lines. A file that has the right ones is only read.
pub(super) fn set(home: &Home, entries: &[Entry]) -> anyhow::Result<()> {
    update(Path::new(PATH), &home.path, entries).with_context(|| format!("failed to write {PATH}"))
}

pub(super) fn check_writable() -> anyhow::Result<()> {
    let opened = File::options().write(true).open(PATH);
    opened
        .map(drop)
        .with_context(|| format!("failed to write {PATH}"))
}

fn update(path: &Path, owner: &Path, entries: &[Entry]) -> io::Result<()> {
    if edited(&fs::read(path).unwrap_or_default(), owner, entries).is_none() {
        return Ok(());
    }
    let mut file = File::options().read(true).write(true).open(path)?;
    // Excludes the relays of other clusters.
    file.lock()?;
    let mut old = Vec::new();
    file.read_to_end(&mut old)?;
    match edited(&old, owner, entries) {
        Some(new) => overwrite(&file, &old, new),
        None => Ok(()),
    }
}

/// The content with these entries as the owner's only ones, unless they already are.
fn edited(old: &[u8], owner: &Path, entries: &[Entry]) -> Option<Vec<u8>> {
    let marker = format!(" # pintle {}", owner.as_os_str().as_bytes().escape_ascii());
    let valid = entries.iter().filter(|it| is_host_name(&it.name));
    let wanted: Vec<String> = valid
        .map(|it| format!("{} {}{marker}\n", it.address, it.name))
        .collect();
    let wanted = wanted.concat().into_bytes();
    let (own, others): (Vec<&[u8]>, Vec<&[u8]>) = old
        .split_inclusive(|byte| *byte == b'\n')
        .partition(|line| line.trim_ascii_end().ends_with(marker.as_bytes()));
    if own.concat() == wanted {
        return None;
    }
    let mut new = others.concat();
    if !wanted.is_empty() && new.last().is_some_and(|byte| *byte != b'\n') {
        new.push(b'\n');
    }
    new.extend(wanted);
    Some(new)
}

fn overwrite(file: &File, old: &[u8], mut new: Vec<u8>) -> io::Result<()> {
    let length = new.len();
    // Empty lines claim the space first, so that a full disk cannot cut the content short.
    let growth = vec![b'\n'; length.saturating_sub(old.len())];
    if let Err(error) = file.write_all_at(&growth, old.len() as u64) {
        file.set_len(old.len() as u64)?;
        return Err(error);
    }
    new.resize(length.max(old.len()), b'\n');
    let unchanged = old
        .iter()
        .zip(&new)
        .take_while(|(old, new)| old == new)
        .count();
    file.write_all_at(&new[unchanged..], unchanged as u64)?;
    // Lines that have moved up must be on the disk before their old place is cut off.
    file.sync_data()?;
    if length < old.len() && file.metadata()?.len() == old.len() as u64 {
        // Otherwise another program has appended a line, and the empty ones stay.
        file.set_len(length as u64)?;
    }
    Ok(())
}

fn is_host_name(name: &str) -> bool {
    name.bytes()
        .all(|it| it.is_ascii_alphanumeric() || matches!(it, b'-' | b'.'))
}
