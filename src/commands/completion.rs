//! `pintle completion`: a shell's completion script for Pintle's commands and flags.

use std::io::Write;

use clap::Command;

use crate::running::roles;

/// The argument of `pintle completion`.
#[derive(clap::Args)]
pub(crate) struct Completion {
    /// Shell to write the script for
    shell: clap_complete::Shell,
}

impl Completion {
    /// Prints the script for `command`. Of the roles, which parse their own flags, it has only the names.
    pub(crate) fn run(&self, command: Command, out: &mut dyn Write) -> anyhow::Result<()> {
        let mut command = command.subcommands(roles::public_names().map(Command::new));
        // The generator panics on a write error, such as a closed pipe.
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut command, "pintle", &mut script);
        Ok(out.write_all(&script)?)
    }
}
