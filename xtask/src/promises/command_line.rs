//! The commands and flags of `pintle` and its roles. Four parsers define them, so they are read from the help texts.

mod help;
#[cfg(test)]
mod tests;

use std::path::Path;
use std::process::Command;

use anyhow::ensure;

use super::list::{self, Offered};
use crate::run_quietly;

/// The commands that no table of subcommands leads to.
const ROOTS: [&str; 6] = [
    "pintle",
    "pintle image self",
    "pintle etcd gateway",
    "pintle etcd grpc-proxy",
    "pintle etcd service",
    "ETCDCTL_API=2 pintle etcdctl",
];
const ROLES: [&str; 10] = [
    "etcd",
    "etcdctl",
    "etcdutl",
    "hollow-nodes",
    "kube-apiserver",
    "kube-controller-manager",
    "kube-proxy",
    "kube-scheduler",
    "kubelet",
    "runtime",
];
/// This command prints the global flags, which etcdctl's help leaves out.
const GLOBAL_FLAGS: &str = "pintle etcdctl options";
/// A command that printed its parent's help would otherwise be followed forever.
const MAX_WORDS: usize = 8;

/// Lists the commands and flags that the help shows.
pub(super) fn offered(pintle: &Path) -> anyhow::Result<Offered> {
    let mut offered = Offered::default();
    let mut pending = Vec::from(ROOTS.map(str::to_owned));
    pending.extend(ROLES.map(|role| format!("pintle {role}")));
    while let Some(line) = pending.pop() {
        ensure!(
            line.split(' ').count() <= MAX_WORDS,
            "the help of `{line}` repeats itself"
        );
        let help = help::parse(&help_text(pintle, &line)?);
        offered.add(&line, "");
        for entry in help.arguments {
            offered.add(&line, &entry);
        }
        for name in help.commands {
            if matches!(name.as_str(), "help" | "h") {
                offered.add(&line, &name);
            } else {
                pending.push(format!("{line} {name}"));
            }
        }
    }
    Ok(offered)
}

/// Describes the command lines of a file that are no longer accepted.
///
/// A parser rejects an unknown argument before it reaches the `--help` that follows, so nothing is started.
pub(super) fn rejected(pintle: &Path, file: &Path) -> anyhow::Result<Vec<String>> {
    let text = list::read(file)?;
    let lines = text.lines().filter(|line| !line.is_empty());
    let errors = lines.filter_map(|line| help_text(pintle, line).err());
    Ok(errors
        .map(|error| format!("{}: {error:#}", file.display()))
        .collect())
}

/// `line` is `[NAME=value] pintle [arguments]`.
fn help_text(pintle: &Path, line: &str) -> anyhow::Result<String> {
    let mut words = line.split(' ');
    let mut command = Command::new(pintle);
    // Help shows the values of environment variables.
    command.env_clear();
    command.envs(words.by_ref().map_while(|word| word.split_once('=')));
    command.args(words);
    if line != GLOBAL_FLAGS {
        command.arg("--help");
    }
    run_quietly(&mut command)
}
