//! A daemon's log. Its lines go to the server's stderr, and wait while there is no server.

use std::collections::VecDeque;
use std::io::{self, Write};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;

/// Beyond this many waiting lines, the oldest is dropped.
const MAX_LINES: usize = 4096;
/// Longer lines are truncated.
const MAX_LINE_BYTES: usize = 4096;

/// Takes one line with each write, as `tracing-subscriber` makes them.
#[derive(Clone, Default)]
pub struct LogWriter(Arc<Queue>);

#[derive(Default)]
struct Queue {
    lines: Mutex<VecDeque<String>>,
    added: Notify,
}

impl LogWriter {
    /// The next line. Cancel safe.
    pub(crate) async fn next(&self) -> String {
        loop {
            if let Some(line) = self.0.lines.lock().pop_front() {
                return line;
            }
            self.0.added.notified().await;
        }
    }
}

impl Write for LogWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let line = String::from_utf8_lossy(&bytes[..bytes.len().min(MAX_LINE_BYTES)]);
        let mut lines = self.0.lines.lock();
        if lines.len() == MAX_LINES {
            lines.pop_front();
        }
        lines.push_back(line.trim_end().to_owned());
        self.0.added.notify_one();
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Writes a daemon's line to this process's stderr.
pub(crate) fn relay(line: &str) {
    let line = telemetry::log::Format::current().relayed("daemon", printable(line));
    // A failed write to stderr cannot be reported anywhere.
    let _ = io::stderr().write_all((line + "\n").as_bytes());
}

/// Without line breaks and a terminal's escape sequences.
pub(crate) fn printable(text: &str) -> String {
    text.trim().replace(char::is_control, " ")
}
