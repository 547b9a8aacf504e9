//! The etcdutl command tree, its global flags, and command lookup.

use std::io::Write;

use crate::exit::Failure;
use crate::flag::{Flag, Kind, Parsed};

/// A command's definition: its usage and its handler, if any.
pub(super) struct Command {
    pub(super) name: &'static str,
    /// The line after `Usage:`, without the program's and parents' names.
    pub(super) synopsis: &'static str,
    pub(super) summary: &'static str,
    pub(super) flags: &'static [Flag],
    /// Flags that have to be given.
    pub(super) required: &'static [&'static str],
    /// The required number of arguments, if that is validated before the command runs.
    pub(super) argument_count: Option<usize>,
    pub(super) children: &'static [Command],
    pub(super) run: Option<Run>,
}

pub(super) type Run = fn(&Parsed, &mut dyn Write, &mut dyn Write) -> Result<(), Failure>;

/// The flags that every command takes.
pub(super) static GLOBAL_FLAGS: [Flag; 2] = [
    Flag::new(
        "timeout",
        Kind::Duration,
        "10s",
        "How long to wait for another process to unlock the file; 0 waits forever",
    ),
    Flag::new(
        "write-out",
        Kind::Text,
        "simple",
        "Format of the result: simple, table, json, fields or protobuf",
    )
    .short('w'),
];

/// A command may be abbreviated to a prefix of its name.
pub(super) fn is_prefix(typed: &[u8], name: &str) -> bool {
    !typed.is_empty() && name.as_bytes().starts_with(typed)
}

/// Follows command names from `root` as far as they go. Returns the commands below the root and
/// what is left of the arguments, flags included.
pub(super) fn find(
    root: &'static Command,
    arguments: &[Vec<u8>],
) -> (Vec<&'static Command>, Vec<Vec<u8>>) {
    let mut path = Vec::new();
    let mut rest = Vec::new();
    let mut children = root.children;
    let mut arguments = arguments.iter();
    while let Some(argument) = arguments.next() {
        if argument == b"--" {
            rest.push(argument.clone());
            break;
        }
        if argument.starts_with(b"-") {
            rest.push(argument.clone());
            // The value of a global flag must not be taken for a command.
            let separate = GLOBAL_FLAGS.iter().any(|flag| {
                let short = flag.short.map(|letter| format!("-{letter}"));
                let long = format!("--{}", flag.name);
                [Some(long), short]
                    .into_iter()
                    .flatten()
                    .any(|typed| typed.as_bytes() == argument)
            });
            rest.extend(arguments.next_if(separate));
            continue;
        }
        match children
            .iter()
            .find(|child| is_prefix(argument, child.name))
        {
            Some(child) => {
                path.push(child);
                children = child.children;
            }
            None => {
                rest.push(argument.clone());
                break;
            }
        }
    }
    rest.extend(arguments.cloned());
    (path, rest)
}

trait NextIf {
    fn next_if(&mut self, wanted: bool) -> Option<Vec<u8>>;
}

impl NextIf for std::slice::Iter<'_, Vec<u8>> {
    fn next_if(&mut self, wanted: bool) -> Option<Vec<u8>> {
        wanted.then(|| self.next().cloned()).flatten()
    }
}
