//! Point-in-time restore of a cluster: which times the store's archive can rebuild, and from which snapshot.
//!
//! ```text
//! archive     ├── run ───────────────┤  gap  ├── run ──────────────┤
//! snapshots        ▲          ▲                      ▲
//! spans            ├─────────────────┤               ├─────────────┤
//! ```
//!
//! A gap arises when the server ran without an archive, or caught up by a Raft snapshot. A span always begins at a
//! snapshot: entries that a server replays when it joins carry the time of the replay, not that of their writes.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use anyhow::Context;
use jiff::Timestamp;
use serde::Serialize;
use store::archive::{Error, Reader};
use store::snapshot::Moment;
use tempfile::TempDir;

use super::directory::{Local, entries, file_name};
use super::install::REPLACED;
use super::name::store_id;

/// The archive's path in a data directory: inside `store`, so that it moves with the store.
pub(super) const ARCHIVE: &str = "store/archive";

/// The archive directory of one store.
pub(crate) struct Archive(PathBuf);

/// The times that one snapshot and one archive can rebuild.
pub(crate) struct Span {
    pub(crate) times: Times,
    /// The snapshot's file.
    pub(crate) base: PathBuf,
    archive: Archive,
    /// The Raft indexes of the snapshot and of the run's last entry.
    indexes: (u64, u64),
}

/// A range of time, with both ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Times {
    pub(crate) from: Timestamp,
    pub(crate) to: Timestamp,
}

/// Consecutive entries.
struct Run {
    first: u64,
    last: u64,
    /// The time of the last, in Unix milliseconds.
    end: i64,
}

#[derive(Default)]
struct Scan {
    cluster_id: String,
    runs: Vec<Run>,
    /// The times of the requested entries.
    times: BTreeMap<u64, i64>,
}

impl Archive {
    /// The archive of a data directory's current store.
    pub(crate) fn of(data_dir: &Path) -> Self {
        Self(data_dir.join(ARCHIVE))
    }

    /// The index of the last entry, if all from `index` to there are present.
    pub(super) fn continues_from(&self, index: u64) -> anyhow::Result<Option<u64>> {
        Ok(match self.scan(&[index])?.runs[..] {
            [Run { first, last, .. }] if first == index => Some(last),
            _ => None,
        })
    }

    /// As [`Archive::continues_from`], if a span begins at `snapshot`. After a power cut none may: the entries that the
    /// archive lost are written again with the time of the replay.
    pub(super) fn continues_from_snapshot(&self, snapshot: &Local) -> anyhow::Result<Option<u64>> {
        if self.spans(std::slice::from_ref(snapshot))?.is_empty() {
            return Ok(None);
        }
        self.continues_from(snapshot.manifest.store.raft_index)
    }

    /// The size of the files that begin after `index`.
    pub(super) fn bytes_after(&self, index: u64) -> anyhow::Result<u64> {
        let later = self.files()?.into_iter().filter(|it| it.0 > index);
        Ok(later
            .flat_map(|it| it.1.metadata())
            .map(|it| it.len())
            .sum())
    }

    /// Removes the files that the `oldest` snapshot does not need. The last file may be open, unless archiving is off.
    pub(super) fn prune(&self, oldest: &Local, is_active: bool) -> anyhow::Result<()> {
        let files = self.files()?;
        let mut unneeded = start(&files, oldest.manifest.store.raft_index);
        let modified = files
            .last()
            .and_then(|it| it.1.metadata().ok()?.modified().ok());
        if !is_active
            && modified.is_some_and(|time| time < SystemTime::from(oldest.manifest.created))
        {
            unneeded = files.len();
        }
        for (_, path) in &files[..unneeded] {
            fs::remove_file(path)
                .with_context(|| format!("failed to remove {}", path.display()))?;
        }
        Ok(())
    }

    fn spans(&self, snapshots: &[Local]) -> anyhow::Result<Vec<Span>> {
        let indexes = snapshots.iter().map(|it| it.manifest.store.raft_index);
        let scan = self.scan(&indexes.collect::<Vec<_>>())?;
        let span = |snapshot: &Local| {
            let (position, from) = (&snapshot.manifest.store, snapshot.manifest.created);
            let index = position.raft_index;
            let run = scan
                .runs
                .iter()
                .find(|it| (it.first..=it.last).contains(&index))?;
            // Stores that etcdutl restored share an ID, but the later one wrote this index after the snapshot.
            let is_same_history = position.cluster_id == scan.cluster_id
                && *scan.times.get(&index)? <= from.as_millisecond();
            let to = Timestamp::from_millisecond(run.end).ok()?.max(from);
            is_same_history.then(|| Span {
                times: Times { from, to },
                base: snapshot.path.clone(),
                archive: Self(self.0.clone()),
                indexes: (index, run.last),
            })
        };
        Ok(snapshots.iter().filter_map(span).collect())
    }

    /// Reads the entries from the lowest of `indexes` on.
    fn scan(&self, indexes: &[u64]) -> anyhow::Result<Scan> {
        let mut scan = Scan::default();
        let indexes = std::collections::BTreeSet::from_iter(indexes.iter().copied());
        let mut next = indexes.first().map(|index| *index.max(&1));
        while let Some(first) = next.take() {
            let Some(view) = self.view(first, u64::MAX)? else {
                break;
            };
            let mut reader = Reader::open(&[view.path().to_owned()], first - 1)?;
            scan.cluster_id = store_id(reader.identity().cluster_id);
            let mut run = None;
            loop {
                match reader.next_entry() {
                    Ok(Some(entry)) => {
                        let (last, end) = (entry.index, entry.time);
                        run = Some(Run { first, last, end });
                        if indexes.contains(&last) {
                            scan.times.insert(last, end);
                        }
                    }
                    Ok(None) => break,
                    Err(Error::Gap { found, .. }) => {
                        next = found;
                        break;
                    }
                    Err(error) => return Err(error.into()),
                }
            }
            scan.runs.extend(run);
        }
        Ok(scan)
    }

    /// A directory of links to the files that may hold the entries from `first` to `last`, if there are any. The store's
    /// reader takes whole directories, and would read all older files first.
    fn view(&self, first: u64, last: u64) -> anyhow::Result<Option<TempDir>> {
        let mut files = self.files()?;
        files.drain(..start(&files, first));
        files.retain(|it| it.0 <= last);
        if files.is_empty() {
            return Ok(None);
        }
        let link = || {
            let view = tempfile::tempdir()?;
            for (_, path) in &files {
                let link = view.path().join(file_name(path));
                std::os::unix::fs::symlink(std::path::absolute(path)?, link)?;
            }
            std::io::Result::Ok(Some(view))
        };
        link().context("failed to create a temporary directory")
    }

    /// The files by their first index, except empty ones, which a full disk or a crash leaves.
    fn files(&self) -> anyhow::Result<Vec<(u64, PathBuf)>> {
        let file = |path: PathBuf| {
            let name = file_name(&path);
            let (first, _) = name.strip_suffix(".archive")?.split_once('-')?;
            let first = u64::from_str_radix(first, 16).ok()?;
            (path.metadata().ok()?.len() > 0).then_some((first, path))
        };
        Ok(entries(&self.0)?.into_iter().filter_map(file).collect())
    }
}

impl Span {
    /// Writes the store's snapshot of `time` to `target`, given the store's snapshot from this span's base.
    pub(crate) fn rebuild(
        &self,
        base: &Path,
        time: Timestamp,
        target: &Path,
    ) -> anyhow::Result<()> {
        let view = self.archive.view(self.indexes.0, self.indexes.1)?;
        let view = view.context("the archive is gone")?;
        let moment = Moment::Time(time.as_millisecond());
        store::snapshot::rebuild(Some(base), &[view.path().to_owned()], moment, target)?;
        Ok(())
    }
}

/// The spans of a server, in the order of `snapshots`' times. Those of replaced stores count too, so that a restore to
/// the wrong time can be repeated with another.
pub(crate) fn spans(data_dir: &Path, snapshots: &[Local]) -> anyhow::Result<Vec<Span>> {
    let mut spans = Vec::new();
    for dir in entries(&data_dir.join(REPLACED))?
        .into_iter()
        .chain([data_dir.to_owned()])
    {
        let archive = Archive::of(&dir);
        let failed = || format!("failed to read {}", archive.0.display());
        spans.extend(archive.spans(snapshots).with_context(failed)?);
    }
    spans.sort_by_key(|span| span.times.from);
    Ok(spans)
}

/// Joins the times of spans that overlap.
pub(crate) fn merge(spans: &[Span]) -> Vec<Times> {
    let mut merged: Vec<Times> = Vec::new();
    for Span { times, .. } in spans {
        match merged.last_mut() {
            Some(last) if times.from <= last.to => last.to = last.to.max(times.to),
            _ => merged.push(*times),
        }
    }
    merged
}

/// Describes ranges of time, in a form that `--to` takes.
pub(crate) fn describe(times: &[Times]) -> String {
    let one = |it: &Times| format!("from {:.3} to {:.3}", it.from, it.to);
    times.iter().map(one).collect::<Vec<_>>().join(", and ")
}

/// The position of the last file that begins at or before `index`.
fn start(files: &[(u64, PathBuf)], index: u64) -> usize {
    files.partition_point(|it| it.0 <= index).saturating_sub(1)
}
