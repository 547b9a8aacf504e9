//! `pintle completion`: a shell's completion script for Pintle's commands and flags, and the names of local clusters.

use std::io::Write;

use clap::Command;
use clap_complete::Shell;

use crate::running::roles;

/// A regular expression for the words that precede the name of an existing cluster.
const BEFORE_NAME: &str = "^[^ ]+ cluster (clone|edit|kubeconfig|load|logs|shell|start|stop|node [a-z]+|delete( [a-z0-9-]+)*)$";
const BASH_NAMES: &str = r#"    if [[ "${COMP_WORDS[*]:0:COMP_CWORD}" =~ $before_name && ${COMP_WORDS[COMP_CWORD]} != -* ]]; then
        COMPREPLY=($(compgen -W "$(pintle cluster names 2>/dev/null)" -- "${COMP_WORDS[COMP_CWORD]}"))
        return 0
    fi"#;
const ZSH_NAMES: &str = r#"    if [[ "${words[1,CURRENT-1]}" =~ $before_name && $PREFIX != -* ]]; then
        compadd -- $(pintle cluster names 2>/dev/null)
        return
    fi"#;

/// The argument of `pintle completion`.
#[derive(clap::Args)]
pub(crate) struct Completion {
    /// Shell to write the script for
    shell: Shell,
}

impl Completion {
    /// Prints the script for `command`. Of the roles, which parse their own flags, it has only the names.
    pub(crate) fn run(&self, command: Command, out: &mut dyn Write) -> anyhow::Result<()> {
        let mut command = command.subcommands(roles::public_names().map(Command::new));
        // The generator panics on a write error, such as a closed pipe.
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut command, "pintle", &mut script);
        let script = with_cluster_names(self.shell, String::from_utf8(script)?);
        Ok(out.write_all(script.as_bytes())?)
    }
}

/// Makes a generated script ask `pintle cluster names`, which needs no root.
fn with_cluster_names(shell: Shell, script: String) -> String {
    let begin_with = |lines: &str| {
        let function = "_pintle() {\n";
        script.replacen(
            function,
            &format!("{function}    local before_name='{BEFORE_NAME}'\n{lines}\n"),
            1,
        )
    };
    match shell {
        Shell::Bash => begin_with(BASH_NAMES),
        Shell::Zsh => begin_with(ZSH_NAMES),
        Shell::Fish => format!(
            "{script}complete -c pintle -f -a '(pintle cluster names)' \
             -n 'commandline -opc | string join \" \" | string match -qr \\'{BEFORE_NAME}\\''\n"
        ),
        _ => script,
    }
}
