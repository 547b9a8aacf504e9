//! The flags of another process, from its arguments and config files as they are written. That process may be of another
//! release, so nothing is checked.

use std::path::{Path, PathBuf};

use super::{peek, peek_keys};

/// A flag's values on the command line, or else in the last config file that has it.
pub(crate) fn effective(arguments: &[String], working_dir: &Path, flag: &str) -> Vec<String> {
    let values = given(arguments, flag);
    if !values.is_empty() {
        return values;
    }
    let mut files = files_of(arguments, working_dir).into_iter();
    let last = files.rfind(|file| peek_keys(file).iter().any(|key| key == flag));
    last.map(|it| peek(&it, flag)).unwrap_or_default()
}

/// The files that `--config` names.
pub(crate) fn files_of(arguments: &[String], working_dir: &Path) -> Vec<PathBuf> {
    let files = given(arguments, "config");
    files.iter().map(|it| working_dir.join(it)).collect()
}

/// A flag's values on the command line.
pub(crate) fn given(arguments: &[String], flag: &str) -> Vec<String> {
    let matching = pairs(arguments).into_iter().filter(|it| it.0 == flag);
    matching.map(|it| it.1.to_owned()).collect()
}

/// The names and values of the long flags of a command that has no other arguments. A switch has the value `true`.
pub(crate) fn pairs(arguments: &[impl AsRef<str>]) -> Vec<(&str, &str)> {
    let mut words = arguments.iter().map(AsRef::as_ref).peekable();
    let mut pairs = Vec::new();
    while let Some(word) = words.next() {
        let Some(flag) = word.strip_prefix("--") else {
            continue;
        };
        // The value of `--etcd-arg` and the like may be a flag.
        let is_value =
            |next: &&str| flag.ends_with("-arg") || *next == "-" || !next.starts_with('-');
        let separate = || (flag, words.next_if(is_value).unwrap_or("true"));
        pairs.push(flag.split_once('=').unwrap_or_else(separate));
    }
    pairs
}

#[test]
fn a_value_follows_an_equals_sign_or_is_the_next_word() {
    let words = [
        "up", "--a", "--b=c=d", "--e", "f", "--g-arg", "--h", "--i", "-", "--j",
    ];
    let expected = [
        ("a", "true"),
        ("b", "c=d"),
        ("e", "f"),
        ("g-arg", "--h"),
        ("i", "-"),
        ("j", "true"),
    ];
    assert_eq!(pairs(&words), expected);
}
