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

/// What has happened to a file since it was last asked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Events {
    /// There is another one of its name.
    pub(super) is_replaced: bool,
    /// Nobody writes it any more.
    pub(super) is_closed: bool,
}

/// An inotify watch on one log file.
pub(super) struct Watch {
    queue: AsyncFd<OwnedFd>,
    name: Vec<u8>,
}

impl Watch {
    /// Watches a file, by its folder: that tells, too, when another one takes its place.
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

    /// Waits until something happens to the file.
    pub(super) async fn next(&self) -> io::Result<Events> {
        loop {
            let mut ready = self.queue.readable().await?;
            let mut buffer = [MaybeUninit::uninit(); 4096];
            let mut reader = inotify::Reader::new(self.queue.get_ref(), &mut buffer);
            let (mut events, mut is_meant) = (Events::default(), false);
            loop {
                match reader.next() {
                    Ok(event) => {
                        let flags = event.events();
                        // What was lost may have been anything.
                        let is_lost = flags.contains(ReadFlags::QUEUE_OVERFLOW);
                        let name = event.file_name().map(std::ffi::CStr::to_bytes);
                        if !is_lost && name != Some(&self.name[..]) {
                            continue;
                        }
                        is_meant = true;
                        events.is_replaced |=
                            is_lost || flags.intersects(ReadFlags::CREATE | ReadFlags::MOVED_TO);
                        events.is_closed |= is_lost || flags.contains(ReadFlags::CLOSE_WRITE);
                    }
                    Err(rustix::io::Errno::AGAIN) => break,
                    Err(why) => return Err(why.into()),
                }
            }
            ready.clear_ready();
            if is_meant {
                return Ok(events);
            }
        }
    }
}
