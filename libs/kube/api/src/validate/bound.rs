//! The bound on the errors of one object. Without it, a request of 3 MiB has gigabytes of them.

use std::collections::HashSet;

use crate::status::field::Error;
use crate::status::tally::MAX_BYTES;
pub(super) use crate::status::tally::MAX_ERRORS;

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

#[cfg(test)]
mod tests;
