//! An inotify watch on a log file that the runtime writes.

use std::ffi::OsStr;
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use rustix::fs::inotify::{self, CreateFlags, ReadFlags, WatchFlags};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

/// A file's inotify events since the last poll.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Events {
    /// Another file now has its name.
    pub(super) is_replaced: bool,
    /// Its writer has closed it.
    pub(super) is_closed: bool,
}

/// An inotify watch on one log file.
pub(super) struct Watch {
    queue: AsyncFd<OwnedFd>,
    name: Vec<u8>,
}

impl Watch {
    /// Watches a file through its directory, which also detects rotation.
    pub(super) fn new(path: &Path) -> io::Result<Self> {
        let queue = inotify::init(CreateFlags::NONBLOCK | CreateFlags::CLOEXEC)?;
        let events = WatchFlags::MODIFY
            | WatchFlags::CLOSE_WRITE
            | WatchFlags::CREATE
            | WatchFlags::MOVED_TO;
        inotify::add_watch(&queue, path.parent().unwrap_or(Path::new("/")), events)?;
        #[expect(
            deprecated,
            reason = "the replacement is unsafe; this descriptor is owned, so it stays valid"
        )]
        let queue = AsyncFd::with_interest(queue, Interest::READABLE)?;
        Ok(Self {
            queue,
            name: path
                .file_name()
                .map(OsStr::as_bytes)
                .unwrap_or_default()
                .to_vec(),
        })
    }

    /// Waits for the file's next events.
    pub(super) async fn next(&self) -> io::Result<Events> {
        loop {
            let mut ready = self.queue.readable().await?;
            let mut buffer = [MaybeUninit::uninit(); 4096];
            let mut reader = inotify::Reader::new(self.queue.get_ref(), &mut buffer);
            let (mut events, mut is_watched_file) = (Events::default(), false);
            loop {
                match reader.next() {
                    Ok(event) => {
                        let flags = event.events();
                        // After an overflow, any event may have been lost.
                        let is_lost = flags.contains(ReadFlags::QUEUE_OVERFLOW);
                        let name = event.file_name().map(std::ffi::CStr::to_bytes);
                        if !is_lost && name != Some(&self.name[..]) {
                            continue;
                        }
                        is_watched_file = true;
                        events.is_replaced |=
                            is_lost || flags.intersects(ReadFlags::CREATE | ReadFlags::MOVED_TO);
                        events.is_closed |= is_lost || flags.contains(ReadFlags::CLOSE_WRITE);
                    }
                    Err(rustix::io::Errno::AGAIN) => break,
                    Err(error) => return Err(error.into()),
                }
            }
            ready.clear_ready();
            if is_watched_file {
                return Ok(events);
            }
        }
    }
}
