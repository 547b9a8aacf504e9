//! Words and paths in unit files.

use super::error::Error;

/// Checks that `ExecStart` can name this program.
pub fn check_program(path: &str) -> Result<(), Error> {
    if path.contains(|letter: char| letter.is_control() || "\"'\\*?[".contains(letter)) {
        return Err(Error::Program(path.to_owned()));
    }
    Ok(())
}

/// Checks that `RequiresMountsFor` can name this directory.
pub fn check_directory(path: &str) -> Result<(), Error> {
    if path.contains(|letter: char| letter.is_control() || "\"\\".contains(letter)) {
        return Err(Error::Directory(path.to_owned()));
    }
    Ok(())
}

/// One word in a unit file.
pub fn quote(word: &str) -> String {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "/-_.=".contains(letter);
    if word.chars().all(is_plain) {
        return word.to_owned();
    }
    let escaped = word.replace('\\', "\\\\").replace('"', "\\\"");
    format!(
        "\"{}\"",
        escaped
            .replace('\n', "\\n")
            .replace('\r', "\\r")
            .replace('%', "%%")
    )
}
