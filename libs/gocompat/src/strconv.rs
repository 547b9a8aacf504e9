//! Go's `strconv.ParseBool`, `ParseInt` and `ParseUint`, with their error messages.

#[cfg(test)]
mod tests;

use crate::quote::quote;

/// Go's `strconv.NumError`. It displays as `strconv.ParseInt: parsing "x": invalid syntax`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("strconv.{function}: parsing {}: {kind}", quote(.input))]
pub struct NumError {
    function: &'static str,
    input: Vec<u8>,
    /// Why the input was rejected.
    pub kind: ErrorKind,
}

/// The cause of a [`NumError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ErrorKind {
    /// The input is malformed (`ErrSyntax`).
    #[error("invalid syntax")]
    Syntax,
    /// The number does not fit the type (`ErrRange`).
    #[error("value out of range")]
    Range,
}

impl ErrorKind {
    fn of(self, function: &'static str, input: &[u8]) -> NumError {
        NumError {
            function,
            input: input.to_vec(),
            kind: self,
        }
    }
}

impl From<NumError> for String {
    fn from(error: NumError) -> Self {
        error.to_string()
    }
}

/// `ParseBool`: accepts `1`, `t`, `T`, `true`, `TRUE`, `True` and their opposites.
///
/// # Errors
/// Fails on any other input.
pub fn parse_bool(text: &[u8]) -> Result<bool, NumError> {
    match text {
        b"1" | b"t" | b"T" | b"true" | b"TRUE" | b"True" => Ok(true),
        b"0" | b"f" | b"F" | b"false" | b"FALSE" | b"False" => Ok(false),
        _ => Err(ErrorKind::Syntax.of("ParseBool", text)),
    }
}

/// `ParseInt(text, base, 64)`. Base 0 takes the base from a prefix (`0x`, `0o`, `0b`, `0`) and allows `_` between
/// digits.
///
/// # Errors
/// Fails if the input is malformed or out of range.
pub fn parse_int(text: &[u8], base: u32) -> Result<i64, NumError> {
    let parsed = match text {
        [b'-', digits @ ..] => magnitude(digits, base).map(|it| 0_i64.checked_sub_unsigned(it)),
        [b'+', digits @ ..] | digits => magnitude(digits, base).map(|it| i64::try_from(it).ok()),
    };
    parsed
        .and_then(|number| number.ok_or(ErrorKind::Range))
        .map_err(|kind| kind.of("ParseInt", text))
}

/// `ParseUint` for the width of `T`: like [`parse_int`], but without a sign.
///
/// # Errors
/// Fails if the input is malformed or out of range.
pub fn parse_uint<T: TryFrom<u64>>(text: &[u8], base: u32) -> Result<T, NumError> {
    magnitude(text, base)
        .and_then(|number| T::try_from(number).map_err(|_| ErrorKind::Range))
        .map_err(|kind| kind.of("ParseUint", text))
}

fn magnitude(text: &[u8], base: u32) -> Result<u64, ErrorKind> {
    let (radix, digits) = match (base, text) {
        (0, [b'0', b'x' | b'X', digits @ ..]) => (16, digits),
        (0, [b'0', b'b' | b'B', digits @ ..]) => (2, digits),
        (0, [b'0', b'o' | b'O', digits @ ..]) => (8, digits),
        (0, [b'0', ..]) => (8, text),
        (0, _) => (10, text),
        _ => (base, text),
    };
    // An underscore must stand between two digits, or between the prefix and a digit.
    let misplaced =
        text.starts_with(b"_") || text.ends_with(b"_") || text.windows(2).any(|pair| pair == b"__");
    let digits = digits.iter().filter(|byte| base != 0 || **byte != b'_');
    let digits: String = digits.map(|byte| char::from(*byte)).collect();
    if misplaced || digits.is_empty() || !digits.chars().all(|c| c.is_digit(radix)) {
        return Err(ErrorKind::Syntax);
    }
    u64::from_str_radix(&digits, radix).map_err(|_| ErrorKind::Range)
}
