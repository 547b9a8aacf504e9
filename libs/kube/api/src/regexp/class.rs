//! Character classes of Go regular expressions: bracketed, Perl (`\d`), POSIX (`[:alpha:]`) and Unicode (`\pL`).

use regex::Regex;

use super::escape::{SyntaxError, code_point, consumed, eat, error, next, write_range};

/// A class without members.
pub(super) const NOTHING: &str = "[a&&b]";

const BAD_RANGE: &str = "invalid character class range";

const POSIX: [&str; 14] = [
    "alnum", "alpha", "ascii", "blank", "cntrl", "digit", "graph", "lower", "print", "punct",
    "space", "upper", "word", "xdigit",
];

/// Reads a class if the text starts with one, and returns it in the syntax of the `regex` crate.
pub(super) fn read(rest: &mut &str) -> Result<Option<String>, SyntaxError> {
    if rest.starts_with('[') {
        bracketed(rest).map(Some)
    } else {
        escaped(rest)
    }
}

fn bracketed(rest: &mut &str) -> Result<String, SyntaxError> {
    let whole = *rest;
    next(rest);
    let negation = if eat(rest, "^") { "^" } else { "" };
    let mut members = String::new();
    let mut is_first = true;
    // Looking for the end of a POSIX name again after it was not found would take quadratic time.
    let mut may_have_names = true;
    // A bracket that comes first is a member.
    while std::mem::take(&mut is_first) || !eat(rest, "]") {
        if rest.is_empty() {
            return Err(error("missing closing ]", whole));
        }
        if may_have_names && rest.starts_with("[:") {
            may_have_names = posix(rest, &mut members)?;
            if may_have_names {
                continue;
            }
        }
        match escaped(rest)? {
            Some(class) => members.push_str(&class),
            None => range(rest, &mut members)?,
        }
    }
    if members.is_empty() {
        members.push_str(NOTHING);
    }
    Ok(format!("[{negation}{members}]"))
}

/// Reads a character or a range of them.
fn range(rest: &mut &str, out: &mut String) -> Result<(), SyntaxError> {
    let start = *rest;
    let low = code_point(rest)?;
    let is_range = rest.len() > 1 && !rest.starts_with("-]") && eat(rest, "-");
    let high = if is_range { code_point(rest)? } else { low };
    if high < low {
        return Err(error(BAD_RANGE, consumed(start, rest)));
    }
    write_range(out, low, high);
    Ok(())
}

/// Reads `[:name:]`, or returns `false` if the name does not end.
fn posix(rest: &mut &str, out: &mut String) -> Result<bool, SyntaxError> {
    let Some((name, after)) = rest[2..].split_once(":]") else {
        return Ok(false);
    };
    let class = consumed(rest, after);
    if !POSIX.contains(&name.strip_prefix('^').unwrap_or(name)) {
        return Err(error(BAD_RANGE, class));
    }
    out.push_str(class);
    *rest = after;
    Ok(true)
}

fn escaped(rest: &mut &str) -> Result<Option<String>, SyntaxError> {
    let class = match rest.get(..2) {
        Some(r"\d") => "[0-9]",
        Some(r"\D") => "[^0-9]",
        Some(r"\s") => r"[\t\n\f\r ]",
        Some(r"\S") => r"[^\t\n\f\r ]",
        Some(r"\w") => "[0-9A-Za-z_]",
        Some(r"\W") => "[^0-9A-Za-z_]",
        Some(r"\p" | r"\P") => return unicode(rest).map(Some),
        _ => return Ok(None),
    };
    *rest = &rest[2..];
    Ok(Some(class.to_owned()))
}

/// Reads a general category or a script.
fn unicode(rest: &mut &str) -> Result<String, SyntaxError> {
    let start = *rest;
    *rest = &start[2..];
    let mut name = if eat(rest, "{") {
        let (name, after) = rest
            .split_once('}')
            .ok_or_else(|| error(BAD_RANGE, start))?;
        *rest = after;
        name
    } else {
        next(rest);
        consumed(&start[2..], rest)
    };
    let letter = if start.starts_with(r"\P") == eat(&mut name, "^") {
        'p'
    } else {
        'P'
    };
    // The crate also takes operators in a name, and ignores a leading "is".
    let is_plain = name
        .chars()
        .all(|c| c.is_ascii_alphabetic() || "_- ".contains(c))
        && !name.to_ascii_lowercase().starts_with("is");
    ["gc", "sc"]
        .into_iter()
        .map(|property| format!(r"\{letter}{{{property}={name}}}"))
        .find(|class| is_plain && Regex::new(&format!("[{class}&&a]")).is_ok())
        .ok_or_else(|| error(BAD_RANGE, consumed(start, rest)))
}
