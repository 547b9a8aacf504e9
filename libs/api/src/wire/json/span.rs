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
        let mut rest = text.get(at..)?.iter();
        at += rest.position(|byte| matches!(byte, b'"' | b'\\'))?;
        if text[at] == b'"' {
            return Some(at + 1);
        }
        at += 2;
    }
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
    fn truncated_text_has_no_last_member() {
        let text = object().to_string();
        for len in 0..text.len() - 1 {
            assert_eq!(find(&text.as_bytes()[..len], &["m", "y"]), None, "{len}");
        }
    }
}
