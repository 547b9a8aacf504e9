//! Base64 for byte fields, with the rules and error messages of Go's `encoding/base64`.

#[cfg(test)]
mod tests;

use std::borrow::Cow;

use base64::Engine as _;
use base64::alphabet::STANDARD;
use base64::engine::{GeneralPurpose, GeneralPurposeConfig};

use super::DecodeError;

/// Go's standard encoding: padded, but tolerant of non-zero trailing bits.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new().with_decode_allow_trailing_bits(true),
);

/// The bytes of a base64 text; line breaks in it do not count.
///
/// # Errors
///
/// The input is malformed. The message is Go's.
pub(super) fn from_base64(text: &str) -> Result<Vec<u8>, DecodeError> {
    let joined: Cow<'_, [u8]> = if text.bytes().any(is_break) {
        text.bytes().filter(|byte| !is_break(*byte)).collect()
    } else {
        text.as_bytes().into()
    };
    BASE64.decode(&joined).map_err(|_| {
        let at = error_offset(text.as_bytes());
        DecodeError::Value(format!("illegal base64 data at input byte {at}"))
    })
}

/// Bytes as base64.
pub(super) fn to_base64(bytes: &[u8]) -> String {
    BASE64.encode(bytes)
}

fn is_break(byte: u8) -> bool {
    matches!(byte, b'\n' | b'\r')
}

/// The offset at which Go reports invalid base64.
fn error_offset(text: &[u8]) -> usize {
    let mut letters = text
        .iter()
        .enumerate()
        .filter(|(_, byte)| !is_break(**byte));
    // How many letters of a group of four were read.
    let mut group = 0;
    while let Some((at, byte)) = letters.next() {
        if byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/') {
            group = (group + 1) % 4;
            continue;
        }
        if *byte != b'=' || group < 2 {
            return at;
        }
        if group == 2 {
            match letters.next() {
                None => return text.len(),
                Some((next, b'=')) => return letters.next().map_or(next, |(after, _)| after),
                Some((next, _)) => return next - 1,
            }
        }
        return letters.next().map_or(at, |(after, _)| after);
    }
    text.len() - group
}
