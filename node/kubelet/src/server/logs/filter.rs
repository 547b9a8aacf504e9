//! Log line filtering and formatting: start time, stream, byte limit and timestamps.

use bytes::{BufMut as _, BytesMut};
use jiff::Timestamp;

use super::line::Line;
use super::options::Options;

/// Filters and formats log lines according to the request's options.
pub(super) struct LineFilter {
    since: Timestamp,
    stream: Option<&'static str>,
    timestamps: bool,
    /// The remainder of `limitBytes`.
    remaining: u64,
    /// Whether the next entry starts a line.
    at_line_start: bool,
}

impl LineFilter {
    pub(super) fn new(options: &Options, now: Timestamp) -> Self {
        Self {
            since: options.since.at(now),
            stream: options.stream,
            timestamps: options.timestamps,
            remaining: options.limit.unwrap_or(u64::MAX),
            at_line_start: true,
        }
    }

    /// Whether `limitBytes` is reached.
    pub(super) fn is_full(&self) -> bool {
        self.remaining == 0
    }

    /// Appends a line to the output if it passes the filter.
    pub(super) fn append(&mut self, line: &Line<'_>, into: &mut BytesMut) {
        let at_line_start = std::mem::replace(
            &mut self.at_line_start,
            line.text.last().is_none_or(|it| *it == b'\n'),
        );
        if line.time < self.since || self.stream.is_some_and(|stream| stream != line.stream) {
            return;
        }
        if self.timestamps && at_line_start {
            // Fixed width, so that columns align.
            self.put(format!("{:.9} ", line.time).as_bytes(), into);
        }
        self.put(line.text, into);
    }

    fn put(&mut self, bytes: &[u8], into: &mut BytesMut) {
        let count = usize::try_from(self.remaining)
            .unwrap_or(usize::MAX)
            .min(bytes.len());
        self.remaining -= count as u64;
        into.put_slice(&bytes[..count]);
    }
}
