//! Parses a line of the CRI log format.
//!
//! ```text
//! 2026-01-02T03:04:05.123456789Z stdout F text        F: full line   P: partial line
//! ```

use jiff::Timestamp;

/// A parsed CRI log line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Line<'a> {
    pub(super) time: Timestamp,
    /// `stdout` or `stderr`.
    pub(super) stream: &'a str,
    /// Includes the newline, if any.
    pub(super) text: &'a [u8],
}

impl<'a> Line<'a> {
    /// Parses a CRI log line; `None` if it is malformed.
    pub(super) fn read(bytes: &'a [u8]) -> Option<Self> {
        let mut parts = bytes.splitn(4, |byte| *byte == b' ');
        let mut part = || parts.next();
        let (time, stream, tags, text) = (part()?, part()?, part()?, part()?);
        let time = std::str::from_utf8(time).ok()?.parse().ok()?;
        let stream = std::str::from_utf8(stream).ok()?;
        let is_part = tags.split(|byte| *byte == b':').next() == Some(b"P");
        let text = match is_part {
            true => text.strip_suffix(b"\n").unwrap_or(text),
            false => text,
        };
        let is_known = matches!(stream, "stdout" | "stderr");
        is_known.then_some(Self { time, stream, text })
    }
}
