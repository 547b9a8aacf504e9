//! Escape sequences of Go regular expressions that stand for one character.

use std::fmt::Write as _;

/// A pattern that Go rejects, with its message, such as ``error parsing regexp: missing closing ): `(` ``.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("error parsing regexp: {problem}: `{expression}`")]
pub struct SyntaxError {
    problem: &'static str,
    expression: String,
}

pub(super) fn error(problem: &'static str, expression: &str) -> SyntaxError {
    let expression = expression.to_owned();
    SyntaxError {
        problem,
        expression,
    }
}

/// The part of `start` that lies before its suffix `rest`.
pub(super) fn consumed<'a>(start: &'a str, rest: &str) -> &'a str {
    &start[..start.len() - rest.len()]
}

/// Removes the first character.
pub(super) fn next(rest: &mut &str) -> Option<char> {
    let mut chars = rest.chars();
    let first = chars.next();
    *rest = chars.as_str();
    first
}

/// Removes a prefix, and returns whether it was there.
pub(super) fn eat(rest: &mut &str, prefix: &str) -> bool {
    let stripped = rest.strip_prefix(prefix);
    *rest = stripped.unwrap_or(rest);
    stripped.is_some()
}

/// Reads a literal or escaped character from a non-empty text, and returns its code point.
pub(super) fn code_point(rest: &mut &str) -> Result<u32, SyntaxError> {
    let start = *rest;
    if !eat(rest, "\\") {
        return Ok(next(rest).map_or(0, u32::from));
    }
    let first = next(rest).ok_or_else(|| error("trailing backslash at end of expression", ""))?;
    let code = match first {
        'a' => Some(7),
        't' => Some(9),
        'n' => Some(10),
        'v' => Some(11),
        'f' => Some(12),
        'r' => Some(13),
        'x' => hexadecimal(rest),
        '0'..='7' => octal(first, rest),
        other if other.is_ascii() && !other.is_ascii_alphanumeric() => Some(other.into()),
        _ => None,
    };
    code.ok_or_else(|| error("invalid escape sequence", consumed(start, rest)))
}

/// Writes a range of code points as items of a class. Surrogates, which no text contains, are left out.
pub(super) fn write_range(out: &mut String, low: u32, high: u32) {
    for (low, high) in [(low, high.min(0xd7ff)), (low.max(0xe000), high)] {
        if low <= high {
            write!(out, r"\x{{{low:x}}}-\x{{{high:x}}}").expect("writing to a String cannot fail");
        }
    }
}

/// Up to three digits. A single one other than 0 would be a backreference.
fn octal(first: char, rest: &mut &str) -> Option<u32> {
    let more = rest
        .bytes()
        .take(2)
        .take_while(|it| matches!(it, b'0'..=b'7'));
    let (digits, after) = rest.split_at(more.count());
    *rest = after;
    let code = u32::from_str_radix(&format!("{first}{digits}"), 8).ok();
    code.filter(|_| first == '0' || !digits.is_empty())
}

/// Two digits, or any number of them in braces.
fn hexadecimal(rest: &mut &str) -> Option<u32> {
    if !eat(rest, "{") {
        let (high, low) = (next(rest)?, next(rest)?);
        return Some(high.to_digit(16)? * 16 + low.to_digit(16)?);
    }
    let mut code = None;
    loop {
        match next(rest)? {
            '}' => return code,
            digit => code = Some(code.unwrap_or(0) * 16 + digit.to_digit(16)?),
        }
        if code > Some(char::MAX.into()) {
            return None;
        }
    }
}
