//! The newest output of one stream, for a client that has yet to attach.
//!
//! A position in the stream counts its bytes except carriage returns, since the log drops those at the end of a line.

/// With the chunk that exceeds it, this fits into a new pipe.
pub(super) const MAX_BACKLOG_BYTES: usize = 40 << 10;
/// What a trimmed backlog keeps. The difference saves moving it at each write.
const KEPT_BYTES: usize = 32 << 10;

#[derive(Debug, Default)]
pub(super) struct Backlog {
    /// The position of the first byte.
    start: u64,
    bytes: Vec<u8>,
    is_trimmed: bool,
}

impl Backlog {
    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
    }

    pub(super) fn is_full(&self) -> bool {
        self.bytes.len() > MAX_BACKLOG_BYTES
    }

    /// Whether it has all that the program has written.
    pub(super) fn is_whole(&self) -> bool {
        !self.is_trimmed
    }

    /// Drops the oldest bytes.
    pub(super) fn trim(&mut self) {
        let dropped = self
            .bytes
            .drain(..self.bytes.len().saturating_sub(KEPT_BYTES));
        self.start += dropped.filter(|byte| *byte != b'\r').count() as u64;
        self.is_trimmed = true;
    }

    /// What follows a position, as far as it is left.
    pub(super) fn after(&self, position: u64) -> &[u8] {
        let Some(skipped) = position.checked_sub(self.start + 1) else {
            return &self.bytes;
        };
        let mut counted = (0..self.bytes.len()).filter(|at| self.bytes[*at] != b'\r');
        let last = counted.nth(skipped as usize);
        last.map_or(&[], |last| &self.bytes[last + 1..])
    }
}
