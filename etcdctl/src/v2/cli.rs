//! Command dispatch for the v2 client: resolves a command line to a command and runs it.
//!
//! Global flags precede the command and its own flags follow it; arguments may come before the command's first flag.

use std::io::Write as _;

use super::command;
use super::fault::{self, NO_TOPIC};
use super::flag::{self, Flag, Set};
use super::globals;
use super::help;
use super::session::Session;
use crate::env::Env;
use crate::exit::{Done, Failure};
use crate::flag::lossy;
use crate::io::Io;

/// The etcdctl release whose v2 commands are implemented here.
pub(super) const VERSION: &str = "3.4.23";

/// What a command does.
#[derive(Clone, Copy, Debug)]
pub(super) enum Action {
    /// Runs this handler.
    Run(fn(&mut Session<'_>) -> Done),
    /// A group of subcommands.
    Group(&'static [Command]),
    /// The built-in `help [command]`.
    Help,
}

/// A command's definition and help texts.
#[derive(Debug)]
pub(super) struct Command {
    /// The command's name on the command line.
    pub(super) name: &'static str,
    /// Its arguments, for the help.
    pub(super) usage: &'static str,
    /// One line for the help.
    pub(super) short: &'static str,
    /// The command's own flags.
    pub(super) flags: &'static [Flag],
    /// What running the command does.
    pub(super) action: Action,
    /// Whether the position of `--` among its arguments is significant.
    pub(super) keeps_dashes: bool,
}

impl Command {
    /// Declares a command with a handler.
    pub(super) const fn new(
        name: &'static str,
        usage: &'static str,
        short: &'static str,
        flags: &'static [Flag],
        run: fn(&mut Session<'_>) -> Done,
    ) -> Self {
        Self {
            name,
            usage,
            short,
            flags,
            action: Action::Run(run),
            keeps_dashes: false,
        }
    }

    /// Declares a group of subcommands.
    pub(super) const fn group(
        name: &'static str,
        short: &'static str,
        commands: &'static [Command],
    ) -> Self {
        Self {
            name,
            usage: "",
            short,
            flags: &[],
            action: Action::Group(commands),
            keeps_dashes: false,
        }
    }
}

/// The `help` command, alias `h`, which every command list has.
pub(super) static HELP: Command = Command {
    name: "help",
    usage: "[command]",
    short: "shows the list of commands, or help for one command",
    flags: &[],
    action: Action::Help,
    keeps_dashes: false,
};

/// A level of the command tree, such as `etcdctl` or `etcdctl member`, and its commands.
#[derive(Clone, Copy)]
pub(super) struct CommandScope {
    /// The group, or none for `etcdctl` itself.
    pub(super) group: Option<&'static Command>,
    /// The commands at this level, without `help`.
    pub(super) commands: &'static [Command],
}

impl CommandScope {
    /// Returns the full name, such as `etcdctl member`.
    pub(super) fn name(self) -> String {
        let group = self.group.map(|group| format!(" {}", group.name));
        format!("etcdctl{}", group.unwrap_or_default())
    }

    fn find(self, name: &[u8]) -> Option<&'static Command> {
        if matches!(name, b"help" | b"h") {
            return Some(&HELP);
        }
        self.commands.iter().find(|c| c.name.as_bytes() == name)
    }
}

/// Runs the command line `args` (without the program's name).
pub(crate) fn execute(args: &[Vec<u8>], env: &Env, io: &mut Io) -> Done {
    let scope = CommandScope {
        group: None,
        commands: command::ALL,
    };
    let mut flags: Vec<_> = globals::FLAGS.iter().collect();
    flags.extend([&flag::HELP, &flag::VERSION]);
    let mut globals = Set::new(flags);
    let parsed = globals.parse(args);
    if let Some(why) = globals.doubled() {
        writeln!(io.stdout, "{why}")?;
        help::scope(scope, &mut io.stdout)?;
        return fault::plain(io, &why);
    }
    if let Err(why) = parsed {
        writeln!(io.stdout, "Incorrect Usage. {why}\n")?;
        help::scope(scope, &mut io.stdout)?;
        return fault::plain(io, &why.to_string());
    }
    if globals.switch("help") {
        return Ok(help::scope(scope, &mut io.stdout)?);
    }
    if globals.switch("version") {
        writeln!(io.stdout, "etcdctl version: {VERSION}\nAPI version: 2")?;
        return Ok(());
    }
    let args = std::mem::take(&mut globals.args);
    let mut session = Session::new(io, env, globals)?;
    enter(&mut session, scope, &args)
}

/// Runs the command that `args` name in a scope, or prints the scope's help if there are none.
fn enter(session: &mut Session<'_>, scope: CommandScope, args: &[Vec<u8>]) -> Done {
    let Some((name, rest)) = args.split_first() else {
        return Ok(help::scope(scope, &mut session.io.stdout)?);
    };
    match scope.find(name) {
        None => no_topic(session.io, name),
        Some(command) => match command.action {
            Action::Group(commands) => {
                let scope = CommandScope {
                    group: Some(command),
                    commands,
                };
                descend(session, scope, rest)
            }
            Action::Run(_) | Action::Help => run(session, scope, command, rest),
        },
    }
}

fn no_topic(io: &mut Io, name: &[u8]) -> Done {
    writeln!(io.stderr, "No help topic for '{}'", lossy(name))?;
    Err(Failure::Silent(NO_TOPIC))
}

/// Dispatches within a command group, whose only flag is `--help`.
fn descend(session: &mut Session<'_>, scope: CommandScope, args: &[Vec<u8>]) -> Done {
    let mut flags = Set::new(vec![&flag::HELP]);
    let parsed = flags.parse(args);
    if let Some(why) = flags.doubled() {
        writeln!(session.io.stdout, "{why}\n")?;
        help::scope(scope, &mut session.io.stdout)?;
        return fault::plain(session.io, &why);
    }
    if let Err(why) = parsed {
        writeln!(session.io.stdout, "Incorrect Usage. {why}\n")?;
        help::scope(scope, &mut session.io.stdout)?;
        return fault::plain(session.io, &why.to_string());
    }
    if flags.switch("help") {
        return Ok(help::scope(scope, &mut session.io.stdout)?);
    }
    enter(session, scope, &flags.args)
}

fn run(
    session: &mut Session<'_>,
    scope: CommandScope,
    command: &'static Command,
    args: &[Vec<u8>],
) -> Done {
    let own = command.flags.iter().chain([&flag::HELP]);
    let mut flags = Set::new(own.collect());
    let parsed = flags.parse_mixed(args, command.keeps_dashes);
    let invalid = parsed.err().map(|why| why.to_string());
    if let Some(why) = invalid.or_else(|| flags.doubled()) {
        writeln!(session.io.stdout, "Incorrect Usage: {why}\n")?;
        help::command(scope, command, &mut session.io.stdout)?;
        return fault::plain(session.io, &why);
    }
    if flags.switch("help") {
        return Ok(help::command(scope, command, &mut session.io.stdout)?);
    }
    session.flags = flags;
    match command.action {
        Action::Run(run) => run(session),
        Action::Group(_) | Action::Help => help_about(session, scope),
    }
}

fn help_about(session: &mut Session<'_>, scope: CommandScope) -> Done {
    let Some(name) = session.flags.args.first() else {
        return Ok(help::scope(scope, &mut session.io.stdout)?);
    };
    match scope.find(name) {
        Some(command) => Ok(help::command(scope, command, &mut session.io.stdout)?),
        None => no_topic(session.io, &name.clone()),
    }
}
