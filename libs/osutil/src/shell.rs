//! Words of the commands that messages offer for pasting into a shell.

use std::ffi::OsStr;
use std::fmt::Write as _;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

/// Text as one word. The word has no control character, so that a log or a table does not have to change it.
#[must_use]
pub fn word(text: impl AsRef<OsStr>) -> String {
    let text = text.as_ref();
    let is_plain = |letter: char| letter.is_alphanumeric() || "/._-=:,@".contains(letter);
    match text.to_str().filter(|it| !it.contains(char::is_control)) {
        Some(text) if !text.is_empty() && text.chars().all(is_plain) => text.to_owned(),
        Some(text) => format!("'{}'", text.replace('\'', r"'\''")),
        None => {
            let mut word = "$'".to_owned();
            for &byte in text.as_bytes() {
                match byte {
                    b' '..=b'~' if !b"'\\".contains(&byte) => word.push(byte.into()),
                    _ => _ = write!(word, "\\{byte:03o}"),
                }
            }
            word + "'"
        }
    }
}

/// A path as one word, which works in any directory and is never taken for a flag.
#[must_use]
pub fn path(path: &Path) -> String {
    word(std::path::absolute(path).unwrap_or_else(|_| path.to_owned()))
}

#[test]
fn a_shell_reads_every_word_back() {
    let pieces: [&[u8]; 16] = [
        b"",
        b"a",
        b"7",
        b" ",
        b"'",
        b"\"",
        b"\\",
        b"$HOME",
        b"`",
        b"#",
        b"~",
        b"*",
        b"!",
        b"\n",
        b"\xff",
        "é".as_bytes(),
    ];
    let pairs = pieces
        .iter()
        .flat_map(|one| pieces.map(|other| [one, other].concat()));
    let texts = Vec::from_iter(pairs.flat_map(|pair| pieces.map(|last| [&pair, last].concat())));
    let words = Vec::from_iter(texts.iter().map(|it| word(OsStr::from_bytes(it)))).join(" ");
    assert!(!words.contains(char::is_control));
    let mut bash = std::process::Command::new("bash");
    let printed = bash
        .args(["-c", &format!(r"printf '%s\0' {words}")])
        .output()
        .unwrap()
        .stdout;
    assert_eq!(printed, [texts.join(&0), vec![0]].concat());
}
