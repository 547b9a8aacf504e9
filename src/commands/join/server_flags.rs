//! The server flags that were given to `pintle join`, which have no effect on a node.

use clap::error::Error;
use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command, FromArgMatches};

use crate::running::up_flags::server_flags::ServerFlags;

/// The names of the given flags. It adds no flag of its own.
pub(super) struct GivenServerFlags(Vec<String>);

impl GivenServerFlags {
    pub(super) fn warn(&self) {
        let mut warnings = unenforced::Warnings::default();
        for flag in &self.0 {
            warnings.add(flag, "this machine is a node, not a server");
        }
        warnings.log();
    }
}

impl FromArgMatches for GivenServerFlags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        let flags = ServerFlags::augment_args(Command::new("join"));
        let given = flags.get_arguments().filter(|flag| {
            matches.value_source(flag.get_id().as_str()) == Some(ValueSource::CommandLine)
        });
        let names = given.filter_map(|flag| Some(format!("--{}", flag.get_long()?)));
        Ok(Self(names.collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Args for GivenServerFlags {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}
