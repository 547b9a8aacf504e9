//! Lists the sockets in the plugin registry, and waits for changes with inotify.

use std::fs;
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use reconcile::FailureLog;
use rustix::fs::inotify::{self, CreateFlags, WatchFlags};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

/// The most directory entries that a scan examines, which bounds the number of plugin tasks too.
const MAX_ENTRIES: usize = 1024;
/// The interval between scans while inotify cannot be used.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Changes within this time cause one scan.
const DEBOUNCE: Duration = Duration::from_millis(20);

/// A socket file. A plugin that restarts replaces its socket, possibly with the same inode number.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(super) struct Socket {
    pub(super) path: PathBuf,
    inode: u64,
    modified: (i64, i64),
}

/// The registry with its subdirectories.
pub(super) struct Directory {
    path: PathBuf,
    events: Option<AsyncFd<OwnedFd>>,
}

impl Directory {
    pub(super) fn new(path: PathBuf) -> Self {
        Self { path, events: None }
    }

    /// Returns the sockets. Each directory is watched before it is read, so that no change is missed.
    pub(super) fn scan(&mut self, failures: &FailureLog) -> Vec<Socket> {
        let mut watched = fs::create_dir_all(&self.path);
        let (mut sockets, mut pending) = (Vec::new(), vec![self.path.clone()]);
        let mut budget = MAX_ENTRIES;
        while let Some(directory) = pending.pop() {
            watched = watched.and_then(|()| self.watch(&directory));
            let entries = fs::read_dir(&directory).into_iter().flatten().flatten();
            for entry in entries.take(budget) {
                budget -= 1;
                let is_hidden = entry.file_name().as_encoded_bytes().starts_with(b".");
                match entry.metadata() {
                    Ok(_) if is_hidden => {}
                    Ok(found) if found.is_dir() => pending.push(entry.path()),
                    Ok(found) if found.file_type().is_socket() => sockets.push(Socket {
                        path: entry.path(),
                        inode: found.ino(),
                        modified: (found.mtime(), found.mtime_nsec()),
                    }),
                    _ => {}
                }
            }
        }
        if let Err(error) = watched {
            failures.warn("watch for plugins", self.path.display(), error);
            self.events = None;
        }
        sockets
    }

    /// Waits until something may have changed since the last scan.
    pub(super) async fn changed(&self) {
        let Some(events) = &self.events else {
            return tokio::time::sleep(POLL_INTERVAL).await;
        };
        let Ok(mut ready) = events.readable().await else {
            return tokio::time::sleep(POLL_INTERVAL).await;
        };
        tokio::time::sleep(DEBOUNCE).await;
        let mut buffer = [MaybeUninit::uninit(); 4096];
        let mut reader = inotify::Reader::new(events.get_ref(), &mut buffer);
        while reader.next().is_ok() {}
        ready.clear_ready();
    }

    fn watch(&mut self, directory: &Path) -> io::Result<()> {
        let events = match &mut self.events {
            Some(events) => events,
            none => {
                let queue = inotify::init(CreateFlags::NONBLOCK | CreateFlags::CLOEXEC)?;
                #[expect(
                    deprecated,
                    reason = "the replacement is unsafe; this descriptor is owned, so it stays valid"
                )]
                let queue = AsyncFd::with_interest(queue, Interest::READABLE)?;
                none.insert(queue)
            }
        };
        let flags = WatchFlags::CREATE
            | WatchFlags::DELETE
            | WatchFlags::MOVE
            | WatchFlags::DELETE_SELF
            | WatchFlags::MOVE_SELF;
        inotify::add_watch(events.get_ref(), directory, flags)?;
        Ok(())
    }
}
