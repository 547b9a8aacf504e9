//! The `range_end` of prefixes and open-ended ranges.

/// The range end that means "no end".
pub(crate) const OPEN_END: &[u8] = &[0];

/// The first key after all keys that start with `prefix`; [`OPEN_END`] if there is none.
pub(crate) fn prefix_end(prefix: &[u8]) -> Vec<u8> {
    let mut end = prefix.to_vec();
    while let Some(last) = end.last_mut() {
        if *last < 0xff {
            *last += 1;
            return end;
        }
        end.pop();
    }
    OPEN_END.to_vec()
}
