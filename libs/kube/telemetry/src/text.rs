//! Text of others, such as an object's, in a line of the log or on a terminal.

use std::borrow::Cow;

/// The most that one field of a log line has. A client's request of 2 kB may expand to a name of megabytes.
const FIELD_BYTES_MAX: usize = 16 << 10;

/// Cuts a field of a log line that is too long, and says how long it was.
#[must_use]
pub fn shortened(text: String) -> String {
    match text.len() {
        ..=FIELD_BYTES_MAX => text,
        length => {
            let kept = (0..=FIELD_BYTES_MAX).rev().find_map(|end| text.get(..end));
            format!("{}… ({length} bytes)", kept.unwrap_or_default())
        }
    }
}

/// Escapes what would end the line, or act on a terminal: control characters, and those that reverse the text.
#[must_use]
pub fn escaped(text: &str) -> Cow<'_, str> {
    let acts = |it: char| {
        it.is_control() || matches!(it, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
    };
    if !text.contains(acts) {
        return text.into();
    }
    let mut out = String::with_capacity(text.len());
    for letter in text.chars() {
        match acts(letter) {
            true => out.extend(letter.escape_default()),
            false => out.push(letter),
        }
    }
    out.into()
}

#[test]
fn only_what_acts_is_escaped() {
    assert_eq!(
        escaped("a\nb\u{1b}[8m\u{202e}\u{85}"),
        r"a\nb\u{1b}[8m\u{202e}\u{85}"
    );
    let plain = r#"é "\n" 漢"#;
    assert_eq!(escaped(plain), plain);
    assert!(!escaped(&String::from_iter('\0'..=char::MAX)).contains(char::is_control));
}

#[test]
fn a_long_field_is_cut_between_characters() {
    let short = "é".repeat(FIELD_BYTES_MAX / 2);
    assert_eq!(shortened(short.clone()), short);
    let cut = shortened(format!("a{short}"));
    assert!(cut.ends_with("é… (16385 bytes)") && cut.len() < FIELD_BYTES_MAX + 20);
}
