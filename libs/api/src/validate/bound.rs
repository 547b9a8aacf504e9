//! The bound on the errors of one object. Without it, a request of 3 MiB has gigabytes of them.

use std::collections::HashSet;

use crate::status::field::Error;

/// The maximum number of errors that are reported.
pub(super) const MAX_ERRORS: usize = 1000;
/// No error is reported after those whose text is this long.
const MAX_BYTES: usize = 1 << 20;

/// Whether a loop may stop, because further errors would not be reported.
pub(super) fn is_full(errors: &[Error]) -> bool {
    errors.len() >= MAX_ERRORS
}

/// Returns the errors to report: the first ones, without duplicates.
pub(super) fn reported(errors: Vec<Error>) -> Vec<Error> {
    let (mut seen, mut bytes, mut kept) = (HashSet::new(), 0, Vec::new());
    for error in errors {
        if is_full(&kept) || bytes >= MAX_BYTES {
            break;
        }
        let text = error.to_string();
        let length = text.len();
        if seen.insert(text) {
            bytes += length;
            kept.push(error);
        }
    }
    kept
}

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
        let has_room = self.count < MAX_ERRORS && self.bytes < MAX_BYTES;
        (self.count, self.bytes) = (self.count + 1, self.bytes + bytes);
        has_room
    }
}

#[cfg(test)]
mod tests;
