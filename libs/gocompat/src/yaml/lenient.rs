//! The two spellings that go-yaml accepts and libyaml does not: the escape `\'`, and a plain scalar that ends in a colon
//! inside brackets, as in `{a:}`.
//!
//! The offending characters are replaced by Unicode noncharacters for a second parse, and restored in its scalars.

const BACKSLASH: char = '\u{10FFFE}';
const COLON: char = '\u{10FFFF}';

/// The text to parse instead, if libyaml's error may be due to one of the spellings.
pub(super) fn hide(bytes: &[u8], error: &str) -> Option<String> {
    if !error.ends_with("found unknown escape character")
        && !error.ends_with("found unexpected ':'")
    {
        return None;
    }
    let text = std::str::from_utf8(bytes)
        .ok()
        .filter(|text| !text.contains([BACKSLASH, COLON]))?;
    let mut hidden = String::with_capacity(text.len());
    let (mut previous, mut is_escaped) = (' ', false);
    for (at, current) in text.char_indices() {
        let rest = &text[at + current.len_utf8()..];
        let follows_plain = !previous.is_whitespace() && !"\"'[]{},".contains(previous);
        hidden.push(match current {
            '\\' if !is_escaped && rest.starts_with('\'') => BACKSLASH,
            ':' if follows_plain && rest.starts_with([',', '?', '[', ']', '{', '}']) => COLON,
            _ => current,
        });
        (previous, is_escaped) = (current, current == '\\' && !is_escaped);
    }
    Some(hidden)
}

/// Undoes [`hide`] in a scalar.
pub(super) fn restore(text: &str, is_double_quoted: bool) -> String {
    text.replace(COLON, ":")
        .replace(BACKSLASH, if is_double_quoted { "" } else { "\\" })
}
