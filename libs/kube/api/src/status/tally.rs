//! How many errors one response reports.

use super::field::Error;

/// The maximum number of errors that are reported.
pub(crate) const MAX_ERRORS: usize = 1000;
/// No error is reported after those whose text is this long.
pub(crate) const MAX_BYTES: usize = 1 << 20;

/// Counts errors as they are collected.
#[derive(Default)]
pub(crate) struct Tally {
    count: usize,
    bytes: usize,
}

impl Tally {
    /// Whether one more error is reported.
    pub(crate) fn admits(&mut self, error: &Error) -> bool {
        let value = error.bad_value.as_ref().and_then(|it| it.as_str());
        self.admits_bytes(error.path.len() + error.detail.len() + value.map_or(0, str::len))
    }

    pub(crate) fn admits_bytes(&mut self, bytes: usize) -> bool {
        let has_room = self.has_room();
        (self.count, self.bytes) = (self.count + 1, self.bytes + bytes);
        has_room
    }

    pub(crate) fn has_room(&self) -> bool {
        self.count < MAX_ERRORS && self.bytes < MAX_BYTES
    }
}
