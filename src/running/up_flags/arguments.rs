//! The arguments of a running server, for the commands that Pintle advises.

use std::ffi::OsString;

/// The flags with a value that belong to `pintle join` alone, or that the advice adds itself.
const OMITTED: [&str; 5] = [
    "--data-dir",
    "--kubeconfig",
    "--server",
    "--token",
    "--token-file",
];

/// The flags with which `pintle up` runs the same server as these arguments of `up` or `join`.
pub(crate) fn of_up(arguments: impl Iterator<Item = OsString>) -> Vec<String> {
    let mut arguments = arguments
        .map(|it| it.to_string_lossy().into_owned())
        .peekable();
    arguments.next_if(|it| !it.starts_with('-'));
    let mut kept = Vec::new();
    while let Some(argument) = arguments.next() {
        let name = argument.split('=').next().unwrap_or_default();
        if !OMITTED.contains(&name) {
            kept.push(argument);
        } else if name == argument {
            arguments.next();
        }
    }
    kept
}

#[test]
fn no_token_is_kept() {
    let given = "join --token secret --no-node --server=https://a --disable dns --data-dir d --token=secret";
    assert_eq!(
        of_up(given.split(' ').map(OsString::from)),
        ["--no-node", "--disable", "dns"]
    );
}
