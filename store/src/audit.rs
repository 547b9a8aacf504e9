//! The audit log: a JSON line for each write and administrative call that this member has received.
//!
//! Calls append to a buffer, which a thread writes out. So a slow or full disk delays no call: it loses lines, and counts
//! them.

pub(crate) mod request;
#[cfg(test)]
mod tests;

use std::fs::File;
use std::io::{self, Write as _};
use std::net::SocketAddr;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;

use faults::FailureLog;
use jiff::Timestamp;
use osutil::log_file::LogFile;
use parking_lot::{Condvar, Mutex};
use prometheus::IntCounter;

use crate::config::Rotation;

/// How long lines gather before they are written.
const BATCH_INTERVAL: Duration = Duration::from_millis(20);
/// How soon an idle thread notices that its member is gone.
const IDLE_INTERVAL: Duration = Duration::from_secs(5);
const CLOSE_TIMEOUT: Duration = Duration::from_secs(3);
const BUFFER_BYTES_MAX: usize = 32 << 20;

/// An open audit log.
pub struct Log {
    buffer: Mutex<Vec<u8>>,
    has_lines: Condvar,
    file: Mutex<LogFile>,
    path: PathBuf,
    lost: IntCounter,
    failures: FailureLog,
    pub(crate) methods: request::Methods,
}

impl Log {
    pub(crate) fn open(path: &Path, rotation: Rotation, lost: IntCounter) -> io::Result<Arc<Self>> {
        let log = Arc::new(Self {
            buffer: Mutex::new(if ends_within_a_line(path) {
                b"\n".to_vec()
            } else {
                Vec::new()
            }),
            has_lines: Condvar::new(),
            file: Mutex::new(LogFile::open(path, rotation.into(), 0o600)?),
            path: path.to_owned(),
            lost,
            failures: FailureLog::default(),
            methods: request::Methods::new(),
        });
        let weak = Arc::downgrade(&log);
        let writer = std::thread::Builder::new().name("audit".into());
        writer.spawn(move || write_continuously(&weak))?;
        Ok(log)
    }

    /// Writes the last lines, unless the disk hangs.
    pub(crate) fn close(self: Arc<Self>) {
        let (done, is_done) = std::sync::mpsc::channel::<()>();
        std::thread::spawn(move || {
            self.flush();
            drop(done);
        });
        let _ = is_done.recv_timeout(CLOSE_TIMEOUT);
    }

    /// Writes what has gathered.
    fn flush(&self) {
        let mut file = self.file.lock();
        let lines = {
            let mut buffer = self.buffer.lock();
            // The next batch is likely as large.
            let next = Vec::with_capacity(buffer.len());
            std::mem::replace(&mut *buffer, next)
        };
        if lines.is_empty() {
            return;
        }
        // The store may share the disk.
        let room = osutil::fs::check_room(osutil::fs::parent(&self.path), lines.len() as u64);
        if let Err(error) = room.and_then(|()| file.append(&lines)) {
            let count = lines.iter().filter(|byte| **byte == b'\n').count();
            self.lost.inc_by(count as u64);
            self.failures
                .warn("write the audit log", self.path.display(), error);
        }
    }

    fn append(&self, line: &[u8]) {
        let mut buffer = self.buffer.lock();
        if buffer.len() >= BUFFER_BYTES_MAX {
            return self.lost.inc();
        }
        if buffer.is_empty() {
            self.has_lines.notify_one();
        }
        buffer.extend_from_slice(line);
    }
}

/// Whether a crash has torn the last line.
fn ends_within_a_line(path: &Path) -> bool {
    let last = path.metadata().ok().and_then(|it| it.len().checked_sub(1));
    let mut byte = [b'\n'];
    if let Some(last) = last {
        let _ = File::open(path).and_then(|file| file.read_exact_at(&mut byte, last));
    }
    byte != *b"\n"
}

fn write_continuously(log: &Weak<Log>) {
    while let Some(log) = log.upgrade() {
        let mut buffer = log.buffer.lock();
        if buffer.is_empty() {
            log.has_lines.wait_for(&mut buffer, IDLE_INTERVAL);
        }
        drop(buffer);
        std::thread::sleep(BATCH_INTERVAL);
        log.flush();
    }
}

/// The line of a call, which is logged when it is dropped. So is that of a cancelled call, which may yet take effect.
pub(crate) struct Line {
    log: Arc<Log>,
    /// A JSON object without its end.
    text: Vec<u8>,
    pub(crate) result: &'static str,
}

impl Line {
    pub(crate) fn new(log: Arc<Log>, client: Option<SocketAddr>, method: &str) -> Self {
        let mut text = Vec::with_capacity(256);
        // Writes to a vector cannot fail.
        let _ = write!(text, "{{\"time\":\"{:.6}\"", Timestamp::now());
        if let Some(client) = client {
            let _ = write!(text, ",\"client\":\"{client}\"");
        }
        let mut line = Self {
            log,
            text,
            result: "Canceled",
        };
        line.add("method", method);
        line
    }

    /// Adds a field, whose name needs no escapes.
    pub(crate) fn add(&mut self, name: &str, value: impl serde::Serialize) {
        for part in [",\"", name, "\":"] {
            self.text.extend_from_slice(part.as_bytes());
        }
        serde_json::to_writer(&mut self.text, &value).expect("the fields are plain data");
    }
}

impl Drop for Line {
    fn drop(&mut self) {
        self.add("result", self.result);
        self.text.extend_from_slice(b"}\n");
        self.log.append(&self.text);
    }
}
