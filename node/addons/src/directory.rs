//! Follows the files of a directory that the user fills.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};
use std::{fs, io};

use reconcile::{Backoff, FailureLog};
use tokio::time::Instant;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const MAX_BACKOFF: Duration = Duration::from_secs(60);

/// A file's size and modification time.
type Stamp = (u64, Option<SystemTime>);

struct Tracked {
    stamp: Stamp,
    /// When to handle it; `None` once that has succeeded.
    due: Option<Instant>,
    backoff: Backoff,
}

/// Calls `handle` for each file with one of `extensions`, in the order of their names: at once for those that exist,
/// and later for new and changed ones when they have stopped changing. Failures are logged as "failed to `action`" and
/// retried with backoff.
pub async fn follow<F: Future<Output = anyhow::Result<()>>>(
    directory: &Path,
    extensions: &[&str],
    action: &'static str,
    handle: impl Fn(PathBuf) -> F,
) {
    let failures = FailureLog::default();
    let mut tracked: BTreeMap<PathBuf, Tracked> = BTreeMap::new();
    let mut settle = Duration::ZERO;
    loop {
        let listed = list(directory, extensions);
        failures.track("read directory", directory.display(), &listed);
        let files = listed.unwrap_or_default();
        tracked.retain(|path, known| files.get(path) == Some(&known.stamp));
        for (path, stamp) in files {
            let file = tracked.entry(path.clone()).or_insert(Tracked {
                stamp,
                due: Some(Instant::now() + settle),
                backoff: Backoff::new(POLL_INTERVAL, MAX_BACKOFF),
            });
            if file.due.is_none_or(|due| due > Instant::now()) {
                continue;
            }
            let handled = handle(path.clone()).await;
            match &handled {
                Ok(()) => failures.clear(action, path.display()),
                Err(error) => failures.warn(action, path.display(), format!("{error:#}")),
            }
            let delay = file.backoff.next_delay();
            file.due = handled.is_err().then(|| Instant::now() + delay);
        }
        settle = POLL_INTERVAL;
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// The matching files, without hidden ones, which editors and copy programs use while they write.
fn list(directory: &Path, extensions: &[&str]) -> io::Result<BTreeMap<PathBuf, Stamp>> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().to_lowercase();
        if !name.starts_with('.')
            && extensions.iter().any(|it| name.ends_with(it))
            && let Ok(metadata) = fs::metadata(entry.path())
            && metadata.is_file()
        {
            files.insert(entry.path(), (metadata.len(), metadata.modified().ok()));
        }
    }
    Ok(files)
}
