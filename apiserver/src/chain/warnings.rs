//! The bounds on a response's `Warning` headers. Python's HTTP client fails on more than 100 headers, or on one of
//! 64 KiB.

/// Leaves room for the other headers.
pub(crate) const MAX_COUNT: usize = 80;
/// Once the warnings have more characters than this, each is cut to `MAX_EACH` and the last are dropped.
const MAX_TOTAL: usize = 4096;
const MAX_EACH: usize = 256;

/// Returns the warnings to send.
pub(crate) fn limited(mut warnings: Vec<String>) -> Vec<String> {
    warnings.truncate(MAX_COUNT);
    let length = |warning: &String| warning.chars().count();
    if warnings.iter().map(length).sum::<usize>() <= MAX_TOTAL {
        return warnings;
    }
    let (mut kept, mut total) = (Vec::new(), 0);
    for warning in warnings {
        if total >= MAX_TOTAL {
            break;
        }
        let warning: String = warning.chars().take(MAX_EACH).collect();
        total += length(&warning);
        kept.push(warning);
    }
    kept
}
