//! Finds members in JSON text without decoding it.
//!
//! The text is not validated, and names are compared as they are spelled, with their escapes.

use std::ops::Range;

/// Returns where the value at a path of member names is. Nothing after that value is read.
#[must_use]
pub fn find(text: &[u8], path: &[&str]) -> Option<Range<usize>> {
    let mut at = skip_space(text, 0);
    for name in path {
        at = member(text, at, name)?;
    }
    Some(at..skip_value(text, at)?)
}

/// Returns where the value of a member starts, in the object that starts at `at`.
fn member(text: &[u8], mut at: usize, name: &str) -> Option<usize> {
    let after = |at: usize, mark: u8| (*text.get(at)? == mark).then(|| skip_space(text, at + 1));
    at = after(at, b'{')?;
    while *text.get(at)? == b'"' {
        let end = skip_string(text, at)?;
        let value = after(skip_space(text, end), b':')?;
        if text[at + 1..end - 1] == *name.as_bytes() {
            return Some(value);
        }
        at = after(skip_space(text, skip_value(text, value)?), b',')?;
    }
    None
}

fn skip_space(text: &[u8], mut at: usize) -> usize {
    while text.get(at).is_some_and(u8::is_ascii_whitespace) {
        at += 1;
    }
    at
}

fn skip_string(text: &[u8], mut at: usize) -> Option<usize> {
    at += 1;
    loop {
        at = next_quote_or_escape(text, at)?;
        if text[at] == b'"' {
            return Some(at + 1);
        }
        at += 2;
    }
}

/// Tests 16 bytes at a time. Most strings end within them, so their lengths cause no mispredicted branch.
fn next_quote_or_escape(text: &[u8], mut at: usize) -> Option<usize> {
    while let Some(chunk) = text.get(at..)?.first_chunk::<16>() {
        let word = u128::from_le_bytes(*chunk);
        let marks = mark_first(word, b'"') | mark_first(word, b'\\');
        if marks != 0 {
            return Some(at + marks.trailing_zeros() as usize / 8);
        }
        at += chunk.len();
    }
    let mut rest = text[at..].iter();
    Some(at + rest.position(|byte| matches!(byte, b'"' | b'\\'))?)
}

/// The lowest bit that is set in the result lies in the lowest byte of `word` that equals `byte`. It is zero if none does.
fn mark_first(word: u128, byte: u8) -> u128 {
    const LOW_BITS: u128 = u128::from_le_bytes([0x01; 16]);
    const HIGH_BITS: u128 = u128::from_le_bytes([0x80; 16]);
    let difference = word ^ (LOW_BITS * u128::from(byte));
    difference.wrapping_sub(LOW_BITS) & !difference & HIGH_BITS
}

fn skip_value(text: &[u8], mut at: usize) -> Option<usize> {
    if !matches!(text.get(at)?, b'"' | b'{' | b'[') {
        let is_end = |byte: &u8| matches!(byte, b',' | b'}' | b']') || byte.is_ascii_whitespace();
        return Some(at + text[at..].iter().position(is_end)?);
    }
    let mut depth = 0_usize;
    loop {
        match text.get(at)? {
            b'"' => at = skip_string(text, at)?,
            b'{' | b'[' => (depth, at) = (depth + 1, at + 1),
            b'}' | b']' => (depth, at) = (depth - 1, at + 1),
            _ => at += 1,
        }
        if depth == 0 {
            return Some(at);
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn object() -> Value {
        json!({
            "a": {"b": "\"m\":{\"x\":1}\\", "m": {"x": 2}},
            "c": [[], {"}": "]"}, -1.5e3],
            "m": {"n": null, "x": [true, "ü"], "y": 7},
        })
    }

    #[test]
    fn finds_only_the_member_at_the_path() {
        let object = object();
        for text in [object.to_string(), format!(" {object:#}\n")] {
            for path in [
                "a/b", "a/m/x", "c", "m/n", "m/x", "m/y", "x", "c/}", "m/y/z",
            ] {
                let steps: Vec<&str> = path.split('/').collect();
                let found = find(text.as_bytes(), &steps);
                let found = found.map(|span| serde_json::from_str::<Value>(&text[span]).unwrap());
                assert_eq!(
                    found.as_ref(),
                    object.pointer(&format!("/{path}")),
                    "{path}"
                );
            }
        }
    }

    #[test]
    fn a_quote_or_an_escape_is_found_at_any_offset_among_any_bytes() {
        let marks = *b"\"\\";
        for filler in (0..=u8::MAX).filter(|byte| !marks.contains(byte)) {
            let mut text = [filler; 40];
            assert_eq!(next_quote_or_escape(&text, 0), None);
            for offset in (0..text.len()).rev() {
                for mark in marks {
                    text[offset] = mark;
                    assert_eq!(next_quote_or_escape(&text, 0), Some(offset));
                }
            }
        }
    }

    #[test]
    fn truncated_text_has_no_last_member() {
        let text = object().to_string();
        for len in 0..text.len() - 1 {
            assert_eq!(find(&text.as_bytes()[..len], &["m", "y"]), None, "{len}");
        }
    }
}
