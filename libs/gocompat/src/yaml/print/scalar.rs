//! Strings in YAML output. A string becomes a `|` block, or is spelled on one line and then wrapped between its words.

use super::push_indented;
use crate::yaml::lookalike;

/// A line that is longer than this takes no further word.
const WIDTH: usize = 80;
/// An unquoted string cannot begin with one of these.
const RESERVED_FIRST: &str = " !\"#%&'*,>@[]`{|}";
/// The characters that have a named escape, and in the same order their names.
const NAMED: &str = "\0\x07\x08\t\n\x0b\x0c\r\x1b\"\\\u{85}\u{2028}\u{2029}";
const NAMES: &str = "0abtnvfre\"\\NLP";

/// A string as it is spelled on one line.
struct Spelling {
    /// What stands on both sides of the body, if anything.
    quote: &'static str,
    body: String,
}

/// Spells a key that shares its line with the colon.
pub(super) fn key(text: &str) -> String {
    if text == "<<" {
        // Unquoted, it would be a merge key.
        return "\"<<\"".to_owned();
    }
    let Spelling { quote, body } = spell(text);
    format!("{quote}{body}{quote}")
}

/// Continues the current line with a string, and ends the string's last line.
pub(super) fn push_lines(out: &mut String, text: &str, indent: usize) {
    let shows_verbatim = |line: &str| !line.ends_with(' ') && !line.contains(needs_escape);
    if text.contains('\n') && text.split('\n').all(shows_verbatim) {
        push_block(out, text, indent);
    } else {
        push_wrapped(out, &spell(text), indent);
    }
    out.push('\n');
}

fn push_block(out: &mut String, text: &str, indent: usize) {
    // A reader takes the indentation from the first line, unless the header states it.
    let begins_blank = text.starts_with([' ', '\n']);
    out.push_str(if begins_blank { "|2" } else { "|" });
    let lines: Vec<&str> = text.split_terminator('\n').collect();
    if lines.last() == Some(&"") {
        out.push('+');
    } else if !text.ends_with('\n') {
        out.push('-');
    }
    for line in lines {
        out.push('\n');
        if !line.is_empty() {
            push_indented(out, line, indent);
        }
    }
}

/// A reader turns a line break into one space, and drops the spaces around it unless a backslash protects them.
fn push_wrapped(out: &mut String, spelling: &Spelling, indent: usize) {
    let mut words = spelling.body.split(' ').peekable();
    let mut previous = words.next().unwrap_or_default();
    out.push_str(spelling.quote);
    out.push_str(previous);
    let mut column = out.chars().rev().take_while(|it| *it != '\n').count();
    while let Some(word) = words.next() {
        let protects_space = word.is_empty() && words.peek().is_some() && spelling.quote == "\"";
        let line_start = if protects_space { "\\" } else { word };
        if column > WIDTH && !previous.is_empty() && !line_start.is_empty() {
            out.push('\n');
            push_indented(out, line_start, indent);
            column = indent + line_start.chars().count();
        } else {
            out.push(' ');
            out.push_str(word);
            column += 1 + word.chars().count();
        }
        previous = word;
    }
    out.push_str(spelling.quote);
}

fn spell(text: &str) -> Spelling {
    let (quote, body) = if text.contains(needs_escape) || !lookalike::is_plainly_text(text) {
        ("\"", escape(text))
    } else if resembles_syntax(text) {
        ("'", text.replace('\'', "''"))
    } else {
        ("", text.to_owned())
    };
    Spelling { quote, body }
}

/// Whether a reader would take a part of the unquoted text for structure, a comment or padding.
fn resembles_syntax(text: &str) -> bool {
    text.starts_with(|first: char| RESERVED_FIRST.contains(first))
        || matches!(text.split(' ').next(), Some("-" | "?"))
        || matches!(text.get(..3), Some("---" | "..."))
        || text.contains(": ")
        || text.contains(" #")
        || text.ends_with([':', ' '])
}

fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        if needs_escape(character) || matches!(character, '"' | '\\') {
            escaped.push_str(&escape_sequence(character));
        } else {
            escaped.push(character);
        }
    }
    escaped
}

fn escape_sequence(character: char) -> String {
    let mut pairs = NAMED.chars().zip(NAMES.chars());
    let code = u32::from(character);
    match pairs.find(|(named, _)| *named == character) {
        Some((_, name)) => format!("\\{name}"),
        None if code <= 0xff => format!("\\x{code:02X}"),
        None if code <= 0xffff => format!("\\u{code:04X}"),
        None => format!("\\U{code:08X}"),
    }
}

/// Whether a character cannot appear as it is within a line.
fn needs_escape(character: char) -> bool {
    character.is_control()
        || character > '\u{fffd}'
        || matches!(character, '\u{2028}' | '\u{2029}' | '\u{feff}')
}
