//! Command dispatch: resolves a command line against the command tree and runs the command.
//!
//! The rules are cobra's: flags may precede the command, an unambiguous prefix of a command's name is enough, and a
//! group without a subcommand prints its help.

use std::io::Write;

use crate::exit::{self, Done, Failure};
use crate::flag::{Flag, Kind, Parsed, lossy};
use crate::session::Session;
use crate::tree::{Action, Command, Found};
use crate::{command, help};

/// Runs the command line `args` (without the program's name).
pub(crate) fn execute(session: &mut Session<'_>, args: &[Vec<u8>]) -> Done {
    let mut found = Found {
        path: vec![&command::ROOT],
    };
    let mut rest = args.to_vec();
    while let Some((at, word)) = first_word(&rest, &found.flags()) {
        let Some(next) = subcommand(found.command(), &word) else {
            if found.path.len() == 1 {
                return unknown_command(session, &word);
            }
            break;
        };
        rest.remove(at);
        found.path.push(next);
    }
    run(session, &found, &rest)
}

fn run(session: &mut Session<'_>, found: &Found, args: &[Vec<u8>]) -> Done {
    let command = found.command();
    let mut parsed = Parsed::new(found.flags());
    if let Err(why) = parsed.parse(args) {
        let err = &mut session.io.stderr;
        writeln!(err, "Error: {why}")?;
        help::usage(found, err)?;
        writeln!(err)?;
        return Err(Failure::Silent(exit::ERROR));
    }
    if parsed.switch("help") {
        return help::full(found, &mut session.io.stdout);
    }
    session.inherited = found.inherited();
    session.is_watch = command.name == "watch";
    match command.action {
        Action::Run(run) => run(session, parsed),
        Action::Subcommands => help::full(found, &mut session.io.stdout),
        Action::Help => help_about(session, &parsed.args),
        Action::Options => Ok(help::options(&mut session.io.stdout)?),
    }
}

fn help_about(session: &mut Session<'_>, topic: &[Vec<u8>]) -> Done {
    let mut found = Found {
        path: vec![&command::ROOT],
    };
    for word in topic {
        let Some(next) = subcommand(found.command(), word) else {
            if found.path.len() > 1 {
                break;
            }
            let words: Vec<_> = topic.iter().map(|w| format!("`{}`", lossy(w))).collect();
            let err = &mut session.io.stderr;
            writeln!(err, "Unknown help topic [{}]", words.join(" "))?;
            return Ok(help::usage(&found, err)?);
        };
        found.path.push(next);
    }
    help::full(&found, &mut session.io.stdout)
}

/// Returns the first argument that is neither a flag nor a flag's value, with its index.
fn first_word(args: &[Vec<u8>], flags: &[&'static Flag]) -> Option<(usize, Vec<u8>)> {
    let mut at = 0;
    while at < args.len() {
        let arg = args[at].as_slice();
        let takes_value = match arg {
            b"--" => return None,
            [b'-', b'-', name @ ..] if !name.contains(&b'=') => {
                !is_switch(flags, |flag| flag.name.as_bytes() == name)
            }
            [b'-', letter] => !is_switch(flags, |flag| flag.short == Some(char::from(*letter))),
            [b'-', _, ..] => false,
            [] => false,
            _ => return Some((at, arg.to_vec())),
        };
        at += if takes_value { 2 } else { 1 };
    }
    None
}

fn is_switch(flags: &[&'static Flag], same: impl Fn(&Flag) -> bool) -> bool {
    flags.iter().any(|f| same(f) && f.kind == Kind::Bool)
}

/// Finds a subcommand by its name or by an unambiguous prefix.
fn subcommand(parent: &'static Command, word: &[u8]) -> Option<&'static Command> {
    let exact = parent.commands.iter().find(|c| c.name.as_bytes() == word);
    exact.or_else(|| {
        let starts = |c: &&Command| c.name.as_bytes().starts_with(word);
        let mut matches = parent.commands.iter().filter(starts);
        matches.next().filter(|_| matches.next().is_none())
    })
}

fn unknown_command(session: &mut Session<'_>, word: &[u8]) -> Done {
    let err = &mut session.io.stderr;
    let word = lossy(word);
    let shown = gocompat::quote::quote(word.as_bytes());
    writeln!(err, "Error: unknown command {shown} for \"etcdctl\"")?;
    let mut near: Vec<_> = command::ROOT.commands.iter().map(|c| c.name).collect();
    let lower = word.to_lowercase();
    near.retain(|name| name.starts_with(&word) || strsim::levenshtein(&lower, name) <= 2);
    near.sort_unstable();
    if !near.is_empty() {
        writeln!(err, "\nDid you mean this?")?;
        for name in near {
            writeln!(err, "\t{name}")?;
        }
        writeln!(err)?;
    }
    writeln!(err, "Run 'etcdctl --help' for usage.")?;
    Err(Failure::Silent(exit::ERROR))
}
