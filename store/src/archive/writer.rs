//! Archive writer: the background thread that appends applied commands to the archive.

use std::fs::{File, OpenOptions};
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, SyncSender, channel, sync_channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use super::Error;
use super::frame::{Entry, FORMAT, Head, open, seal};
use super::reader::{SUFFIX, list, read};
use crate::state::Identity;

/// The capacity of the write queue; when it is full, the apply loop blocks.
const BATCHES_MAX: usize = 256;
/// The size at which a file is rotated, so that old ones can be removed.
const FILE_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// The maximum delay between a write and its fsync.
const FSYNC_INTERVAL: Duration = Duration::from_secs(1);

enum Task {
    Append(Vec<Entry>),
    /// Sync all earlier writes, then acknowledge.
    Sync(Sender<()>),
}

/// Appends a member's commands to its archive.
#[derive(Debug)]
pub(crate) struct Archive {
    tasks: Option<SyncSender<Task>>,
    thread: Option<JoinHandle<()>>,
    /// The last index that was queued.
    last: u64,
}

impl Archive {
    /// Starts writing to `directory`, creating it if needed. `own` is the last index of the member's WAL.
    ///
    /// # Errors
    /// An I/O error, or the archive is ahead of the member's WAL.
    pub(crate) fn start(directory: &Path, identity: Identity, own: u64) -> Result<Self, Error> {
        osutil::fs::create_private_dir(directory)
            .and_then(|()| osutil::fs::sync_ancestors(directory))
            .map_err(Error::io("create", directory))?;
        let last = last_index(directory, identity.member_id)?;
        if last > own {
            return Err(Error::OtherHistory {
                path: directory.to_owned(),
                archived: last,
                own,
            });
        }
        let (tasks, inbox) = sync_channel(BATCHES_MAX);
        let writer = Writer {
            directory: directory.to_owned(),
            identity,
            file: None,
            unsynced_since: None,
        };
        let thread = std::thread::Builder::new()
            .name("archive".into())
            .spawn(move || writer.run(&inbox))
            .map_err(Error::io("start a thread for", directory))?;
        Ok(Self {
            tasks: Some(tasks),
            thread: Some(thread),
            last,
        })
    }

    /// Whether an entry is not yet archived. WAL replay applies archived entries again.
    pub(crate) fn wants(&self, index: u64) -> bool {
        index > self.last
    }

    /// Queues the next entries. Blocks if the disk cannot keep up.
    pub(crate) fn append(&mut self, entries: Vec<Entry>) {
        let Some(last) = entries.last() else { return };
        self.last = last.index;
        self.submit(Task::Append(entries));
    }

    /// Waits until all queued entries are durable, or writing them has failed.
    pub(crate) fn sync(&self) {
        let (done, is_done) = channel();
        self.submit(Task::Sync(done));
        // The thread runs until `self` is dropped.
        let _ = is_done.recv();
    }

    fn submit(&self, task: Task) {
        if let Some(tasks) = &self.tasks {
            // The thread runs until `self` is dropped.
            let _ = tasks.send(task);
        }
    }
}

impl Drop for Archive {
    fn drop(&mut self) {
        self.tasks = None;
        if let Some(thread) = self.thread.take() {
            // The thread logs its own errors.
            let _ = thread.join();
        }
    }
}

/// The last entry that a member has archived in a directory; 0 for none.
pub(crate) fn last_index(directory: &Path, member: u64) -> Result<u64, Error> {
    let ending = format!("-{member:016x}{SUFFIX}");
    let mut files = list(directory)?;
    files.retain(|path| path.to_string_lossy().ends_with(&ending));
    files.sort();
    // The last file may have no complete entry.
    for path in files.iter().rev() {
        let Ok((_, mut rest)) = read(path) else {
            continue;
        };
        let mut last = None;
        while let Some(entry) = open::<Entry>(&mut rest) {
            last = Some(entry.index);
        }
        if let Some(last) = last {
            // These entries are not archived again, but a killed process may not have synced them.
            osutil::fs::sync(path).map_err(Error::io("sync", path))?;
            return Ok(last);
        }
    }
    Ok(0)
}

struct Writer {
    directory: PathBuf,
    identity: Identity,
    file: Option<(File, PathBuf, u64)>,
    unsynced_since: Option<Instant>,
}

impl Writer {
    fn run(mut self, tasks: &Receiver<Task>) {
        loop {
            let wait = match self.unsynced_since {
                Some(since) => FSYNC_INTERVAL.saturating_sub(since.elapsed()),
                None => FSYNC_INTERVAL,
            };
            match tasks.recv_timeout(wait) {
                Ok(Task::Append(entries)) => self.take(&entries),
                Ok(Task::Sync(done)) => {
                    self.make_durable();
                    // The requester may have stopped waiting.
                    let _ = done.send(());
                }
                Err(RecvTimeoutError::Timeout) => self.make_durable(),
                Err(RecvTimeoutError::Disconnected) => {
                    self.make_durable();
                    return;
                }
            }
            let is_due = |since: Instant| since.elapsed() >= FSYNC_INTERVAL;
            if self.unsynced_since.is_some_and(is_due) {
                self.make_durable();
            }
        }
    }

    /// Writes entries. A failure leaves a gap, which a restore reports or fills from another member's archive.
    fn take(&mut self, entries: &[Entry]) {
        if let Err(error) = self.write(entries) {
            self.abandon_file(&error);
        }
    }

    fn make_durable(&mut self) {
        if self.unsynced_since.take().is_none() {
            return;
        }
        let Some((file, path, _)) = &self.file else {
            return;
        };
        if let Err(source) = file.sync_data() {
            let error = Error::io("sync", path)(source);
            self.abandon_file(&error);
        }
    }

    /// Abandons the current file, whose contents are now unknown; later entries go to a new one.
    fn abandon_file(&mut self, error: &Error) {
        self.file = None;
        self.unsynced_since = None;
        tracing::error!(%error, "failed to write archive entries, leaving a gap");
    }

    fn write(&mut self, entries: &[Entry]) -> Result<(), Error> {
        let Some(first) = entries.first() else {
            return Ok(());
        };
        let is_full = |(_, _, bytes): &(File, PathBuf, u64)| *bytes >= FILE_BYTES_MAX;
        if self.file.as_ref().is_some_and(is_full) {
            self.make_durable();
            self.file = None;
        }
        let (mut file, path, bytes) = match self.file.take() {
            Some(open) => open,
            None => self.create(first.index)?,
        };
        let mut out = Vec::new();
        entries.iter().for_each(|entry| seal(entry, &mut out));
        file.write_all(&out).map_err(Error::io("write", &path))?;
        self.unsynced_since.get_or_insert_with(Instant::now);
        self.file = Some((file, path, bytes + out.len() as u64));
        Ok(())
    }

    fn create(&self, first: u64) -> Result<(File, PathBuf, u64), Error> {
        let member = self.identity.member_id;
        let path = self
            .directory
            .join(format!("{first:016x}-{member:016x}{SUFFIX}"));
        // An existing file of this name has no complete entry, since archived entries are never rewritten.
        let mut file = OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(&path)
            .map_err(Error::io("create", &path))?;
        let head = Head {
            format: FORMAT,
            identity: Some(self.identity.clone()),
        };
        let mut out = Vec::new();
        seal(&head, &mut out);
        file.write_all(&out).map_err(Error::io("write", &path))?;
        file.sync_data().map_err(Error::io("sync", &path))?;
        File::open(&self.directory)
            .and_then(|directory| directory.sync_all())
            .map_err(Error::io("sync", &self.directory))?;
        Ok((file, path, out.len() as u64))
    }
}
