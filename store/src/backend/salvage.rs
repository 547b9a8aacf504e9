//! Reads what is left of a damaged checkpoint, without opening sled and without changing a file.
//!
//! sled's recovery writes, may panic, and silently drops everything after a damaged message. This needs neither its
//! page table nor its trees: chunks identify themselves by their checksums, so it is enough to collect every value in
//! the log, superseded ones too. Only the entries that commit a checkpoint must be known to belong together.

mod log;

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use bytes::Bytes;

use self::log::{Content, Message};
use super::files::EXTENTS;
use crate::disk::damaged::DamagedFile;

/// What is left of a checkpoint's directory.
pub(crate) struct Remains {
    /// The values of all other keys than the named ones, oldest first.
    pub(crate) values: Vec<Bytes>,
    /// The writes of the named keys, oldest first.
    pub(crate) writes: Vec<Write>,
    pub(crate) extents: DamagedFile,
    pub(crate) corrected_bits: usize,
}

/// Entries that were written together. sled leaves out those that did not change.
#[derive(Default)]
pub(crate) struct Write {
    pub(crate) entries: BTreeMap<Bytes, Bytes>,
    /// Whether no part of it is lost.
    pub(crate) is_whole: bool,
    /// Whether a write may be lost between the previous one and this.
    pub(crate) follows_loss: bool,
}

/// Reads the checkpoint in `dir`, which may be missing. `named` are the keys of the batch that commits it.
pub(crate) fn read(dir: &Path, named: &[&[u8]]) -> io::Result<Remains> {
    let log = log::read(dir, named)?;
    Ok(Remains {
        writes: writes(&log.messages, named.len()),
        values: log.values,
        extents: DamagedFile::open(&dir.join(EXTENTS))?,
        corrected_bits: log.corrected_bits,
    })
}

fn writes(messages: &[Message], keys: usize) -> Vec<Write> {
    let mut writes = Vec::new();
    for mut run in messages.chunk_by(Message::precedes) {
        let mut follows_loss = true;
        let run_len = run.len();
        while let Some(first) = run.first() {
            let len = match first.content {
                Content::Batch { last } => {
                    run.partition_point(|message| message.span.start <= last)
                }
                _ => run.iter().map_while(Message::entries).count(),
            };
            let (group, rest) = run.split_at(len.max(1));
            let entries = group.iter().filter_map(Message::entries).flatten();
            let entries: BTreeMap<_, _> = entries.cloned().collect();
            let has_loss = group
                .iter()
                .any(|message| matches!(message.content, Content::Lost));
            let end = &group[group.len() - 1];
            let is_whole = match first.content {
                Content::Batch { last } => {
                    let ends_with_all = end.entries().is_some_and(|entries| entries.len() == keys);
                    end.span.contains(&last) && (!has_loss || ends_with_all)
                }
                // A page that was moved, or a batch without its header. Half a batch would have no neighbour.
                _ => {
                    let is_cut = rest
                        .first()
                        .is_some_and(|next| matches!(next.content, Content::Lost));
                    entries.len() == keys && run_len > 1 && !is_cut
                }
            };
            if !entries.is_empty() {
                writes.push(Write {
                    entries,
                    is_whole,
                    follows_loss,
                });
                follows_loss = !is_whole;
            } else if has_loss {
                follows_loss = true;
            }
            run = rest;
        }
    }
    writes
}
