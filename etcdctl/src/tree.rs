//! The types of the command tree.

use crate::exit::Done;
use crate::flag::{self, Flag, Parsed};
use crate::session::Session;

/// Headings of the root help.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Group {
    KeyValue,
    Maintenance,
    Concurrency,
    Authentication,
    Utility,
    /// The root command, which no help lists.
    Root,
    /// A subcommand: listed by its parent only.
    Sub,
}

/// What a command does.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Action {
    /// Runs with its flags and arguments.
    Run(fn(&mut Session<'_>, Parsed) -> Done),
    /// Only holds subcommands: prints its help.
    Subcommands,
    /// The built-in `help [command]`.
    Help,
    /// The built-in `options`, which lists the global flags.
    Options,
}

/// A command's definition and help texts.
#[derive(Debug)]
pub(crate) struct Command {
    /// The command's name on the command line.
    pub(crate) name: &'static str,
    /// The arguments after the name, for the usage line.
    pub(crate) usage: &'static str,
    /// One line for lists.
    pub(crate) short: &'static str,
    /// The help's text; empty = `short`.
    pub(crate) long: &'static str,
    /// The heading in the root help.
    pub(crate) group: Group,
    /// Flags of this command alone.
    pub(crate) flags: &'static [Flag],
    /// Flags of this command and its subcommands.
    pub(crate) shared: &'static [Flag],
    /// The command's subcommands.
    pub(crate) commands: &'static [Command],
    /// What running the command does.
    pub(crate) action: Action,
}

/// A command found in the tree, with its ancestors.
pub(crate) struct Found {
    /// From the root to the command itself.
    pub(crate) path: Vec<&'static Command>,
}

impl Found {
    /// Returns the resolved command.
    pub(crate) fn command(&self) -> &'static Command {
        self.path.last().expect("a path is never empty")
    }

    /// Returns the full command name, such as `etcdctl lease grant`.
    pub(crate) fn full_name(&self) -> String {
        let names: Vec<_> = self.path.iter().map(|c| c.name).collect();
        names.join(" ")
    }

    /// Flags the ancestors share with it: only these have `ETCDCTL_*` variables.
    pub(crate) fn inherited(&self) -> Vec<&'static Flag> {
        let above = self.path.len() - 1;
        let shared = self.path[..above].iter().flat_map(|c| c.shared);
        shared.collect()
    }

    /// Returns the flags that the command itself declares.
    pub(crate) fn own(&self) -> Vec<&'static Flag> {
        let command = self.command();
        command.flags.iter().chain(command.shared).collect()
    }

    /// Returns all flags that the command accepts.
    pub(crate) fn flags(&self) -> Vec<&'static Flag> {
        let mut flags = self.own();
        flags.extend(self.inherited());
        flags.push(&flag::HELP);
        flags
    }
}
