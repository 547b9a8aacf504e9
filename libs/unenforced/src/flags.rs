//! Flags without effect, in `--help` and on the command line.

use std::ffi::OsString;

use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Command, Parser};

use crate::{Rule, Warnings};

/// Parses a command line like [`Parser::try_parse_from`]. `--help` marks the flags of `rules`, and those that are
/// given yield warnings. The flags of a command with subcommands must be global.
///
/// # Errors
/// The command line is invalid, or asks for help.
pub fn parse<P: Parser>(
    arguments: impl IntoIterator<Item = impl Into<OsString> + Clone>,
    rules: &[Rule],
) -> Result<(P, Warnings), clap::Error> {
    let undeclared = rules.iter().filter(|rule| rule.is_undeclared);
    let undeclared = undeclared.flat_map(Rule::names).map(hidden);
    let mut command = describe(P::command(), rules).args(undeclared);
    let matches = command.try_get_matches_from_mut(arguments)?;
    let flags = P::from_arg_matches(&matches).map_err(|error| error.format(&mut command))?;
    let mut warnings = given(&matches);
    for rule in rules {
        for name in rule.names() {
            let value = warnings.values(name).join(",");
            if warnings.is_given(name) && rule.unless != Some(value.as_str()) {
                warnings.add(format_args!("--{name}={value}"), rule.instead);
            }
        }
    }
    Ok((flags, warnings))
}

/// A flag of any type: `--name`, `--name=value` and `--name value` all parse.
fn hidden(name: &'static str) -> Arg {
    Arg::new(name)
        .long(name)
        .hide(true)
        .action(ArgAction::Append)
        .num_args(0..=1)
        .default_missing_value("true")
        .allow_negative_numbers(true)
}

fn describe(command: Command, rules: &[Rule]) -> Command {
    let mark = |flag: Arg| {
        let is_about = |rule: &&Rule| rule.names().any(|name| flag.get_long() == Some(name));
        let Some(rule) = rules.iter().find(is_about) else {
            return flag;
        };
        let help = flag.get_help().map(ToString::to_string).unwrap_or_default();
        flag.help(format!("{help}. No effect: {}", rule.instead))
    };
    command
        .mut_args(mark)
        .mut_subcommands(|subcommand| describe(subcommand, rules))
}

fn given(mut matches: &ArgMatches) -> Warnings {
    while let Some((_, below)) = matches.subcommand() {
        matches = below;
    }
    let mut warnings = Warnings::default();
    for id in matches.ids().map(clap::Id::as_str) {
        if matches.value_source(id) == Some(ValueSource::CommandLine) {
            let values = matches.get_raw(id).into_iter().flatten();
            let values = values.map(|value| value.to_string_lossy().into_owned());
            warnings
                .given
                .insert(id.replace('_', "-"), values.collect());
        }
    }
    warnings
}
