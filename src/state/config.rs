//! The config file: YAML whose keys are the long flags of `pintle up` and `pintle join`.
//!
//! Keys, types and validation come from the clap definitions, so a new flag is a key without further work. The file's
//! settings become arguments, except for the flags that the command line or the environment gives. Other commands
//! take from it the keys that locate the server's data and backups.

mod file;
#[cfg(test)]
mod tests;
pub(crate) mod unparsed;

use std::ffi::OsString;
use std::fs;
use std::os::unix::fs::FileTypeExt as _;
use std::path::{Path, PathBuf};

use anyhow::ensure;
use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Command, value_parser};

use file::Setting;

/// The ID of `--config`.
pub(crate) const ID: &str = "pintle-config";
/// The variable that names the file.
pub(crate) const VARIABLE: &str = "PINTLE_CONFIG";
/// The hidden flag that gets the file's password of the volumes' backups. The visible one would make each restore include them.
pub(crate) const CONFIGURED_PASSWORD: &str = "configured-password-file";
const DATA_DIR: &str = "data-dir";

/// Adds `--config` to the root command, and to each command that has `--data-dir`.
pub(crate) fn with_flag(command: Command) -> Command {
    fn add(command: Command) -> Command {
        match flag_of(&command, DATA_DIR).is_some() {
            true => command.arg(flag().global(true)),
            false => command.mut_subcommands(add),
        }
    }
    command.arg(flag()).mut_subcommands(add)
}

/// Applies the config files to a command from [`with_flag`] and its command line. `installed` yields the files of the
/// installed service, which commands beside a server use when nothing else names a data directory.
pub(crate) fn apply(
    command: Command,
    mut arguments: Vec<OsString>,
    installed: impl FnOnce() -> Vec<PathBuf>,
) -> anyhow::Result<(Command, Vec<OsString>)> {
    // The caller's own parse reports errors and prints help.
    let lenient = command.clone().ignore_errors(true);
    let Ok(all) = lenient.try_get_matches_from(&arguments) else {
        return Ok((command, arguments));
    };
    let levels: Vec<(&Command, &ArgMatches)> =
        std::iter::successors(Some((&command, &all)), |&(command, matches)| {
            let (name, matches) = matches.subcommand()?;
            Some((command.find_subcommand(name)?, matches))
        })
        .collect();
    let mut owners = levels.iter().skip(usize::from(levels.len() > 1));
    let Some(&(owner, matches)) = owners.find(|level| flag_of(level.0, DATA_DIR).is_some()) else {
        return Ok((command, arguments));
    };
    let name = all.subcommand_name().unwrap_or("up");
    let starts = matches!(name, "up" | "join");
    let mut files = files(matches);
    let gives = |long: &str| flag_of(owner, long).is_some_and(|arg| is_given(matches, arg));
    // Deleting a cluster takes more than being in the wrong directory.
    let is_explicit = starts || gives(DATA_DIR) || gives("purge");
    if files.is_empty() && !is_explicit && !Path::new("pintle-data").exists() {
        files = installed();
    }
    let mut settings: Vec<Setting> = Vec::new();
    for path in &files {
        let read = file::read(path, &command, if starts { name } else { "join" })?;
        ensure!(
            !starts || !fs::metadata(path)?.file_type().is_fifo(),
            "the config file {} is a pipe: save it to a file, since Pintle reads it again when it restarts itself",
            path.display()
        );
        settings.retain(|old| read.iter().all(|new| new.key != old.key));
        settings.extend(read);
    }
    if starts || name == "doctor" {
        let at = levels.len().min(arguments.len());
        let added = settings
            .iter()
            .flat_map(|it| as_arguments(it, owner, matches));
        arguments.splice(at..at, added.collect::<Vec<_>>());
        return Ok((command, arguments));
    }
    let shared = [
        DATA_DIR,
        "snapshot-dir",
        "snapshot-recipient",
        CONFIGURED_PASSWORD,
    ];
    for password in settings
        .iter_mut()
        .filter(|it| it.key == "volume-backup-password-file")
    {
        CONFIGURED_PASSWORD.clone_into(&mut password.key);
    }
    settings.retain(|it| shared.contains(&it.key.as_str()) || it.key.starts_with("s3-"));
    Ok((with_defaults(command, &settings), arguments))
}

/// The files that `--config` or the environment names.
pub(crate) fn files(matches: &ArgMatches) -> Vec<PathBuf> {
    if let Ok(Some(given)) = matches.try_get_many::<PathBuf>(ID) {
        return given.cloned().collect();
    }
    let named = std::env::var_os(VARIABLE).filter(|path| !path.is_empty());
    named.into_iter().map(PathBuf::from).collect()
}

/// The values of one key in a file, unchecked. A file that cannot be read has none: [`apply`] reports that.
pub(crate) fn peek(path: &Path, key: &str) -> Vec<String> {
    let entries = file::entries(path).unwrap_or_default();
    let entry = entries.iter().find(|it| it.key == key);
    let texts = entry.and_then(file::texts).unwrap_or_default();
    texts.into_iter().map(str::to_owned).collect()
}

/// The keys of a file, unchecked as in [`peek`].
pub(crate) fn peek_keys(path: &Path) -> Vec<String> {
    let entries = file::entries(path).unwrap_or_default();
    entries.into_iter().map(|it| it.key).collect()
}

/// The text of a config file that stands for the flags in `matches`, with absolute paths.
pub(crate) fn render(command: &Command, matches: &ArgMatches) -> anyhow::Result<String> {
    let mut document = serde_json::Map::new();
    for arg in command.get_arguments() {
        let is_wanted = |_: &&str| arg.get_id() != ID && is_given(matches, arg);
        if let Some(key) = arg.get_long().filter(is_wanted) {
            let raw = matches.get_raw(arg.get_id().as_str()).into_iter().flatten();
            document.insert(key.into(), file::to_value(arg, raw)?);
        }
    }
    Ok(match document.is_empty() {
        true => String::new(),
        false => gocompat::yaml::write(&document.into()),
    })
}

/// Whether the command line, a config file or the environment gives a flag.
pub(crate) fn is_given(matches: &ArgMatches, arg: &Arg) -> bool {
    let source = matches.value_source(arg.get_id().as_str());
    source.is_some_and(|source| source != ValueSource::DefaultValue)
}

/// A command's flag by its long name.
pub(crate) fn flag_of<'a>(command: &'a Command, long: &str) -> Option<&'a Arg> {
    command
        .get_arguments()
        .find(|arg| arg.get_long() == Some(long))
}

fn flag() -> Arg {
    Arg::new(ID)
        .long("config")
        .value_name("FILE")
        .value_parser(value_parser!(PathBuf))
        .action(ArgAction::Append)
        .help(format!(
            "YAML file whose keys are the flags of `up` and `join`; the command line wins, and so does a later file \
             [env: {VARIABLE}]"
        ))
}

/// Nothing if the user has given the flag, or one that excludes it.
fn as_arguments(setting: &Setting, command: &Command, matches: &ArgMatches) -> Vec<OsString> {
    let Some(arg) = flag_of(command, &setting.key) else {
        return Vec::new();
    };
    let excludes = |one: &Arg, other: &Arg| command.get_arg_conflicts_with(one).contains(&other);
    let mut given = command
        .get_arguments()
        .filter(|other| is_given(matches, other));
    if given.any(|other| other == arg || excludes(arg, other) || excludes(other, arg)) {
        return Vec::new();
    }
    let argument = |value: &OsString| {
        let mut argument = OsString::from(format!("--{}", setting.key));
        if arg.get_action().takes_values() {
            argument.push("=");
            argument.push(value);
        }
        argument
    };
    setting.values.iter().map(argument).collect()
}

fn with_defaults(command: Command, settings: &[Setting]) -> Command {
    if settings.is_empty() {
        return command;
    }
    let set = |arg: Arg| match settings
        .iter()
        .find(|it| arg.get_long() == Some(it.key.as_str()))
    {
        Some(setting) if !setting.values.is_empty() => {
            arg.required(false).default_values(setting.values.clone())
        }
        _ => arg,
    };
    command
        .mut_args(set)
        .mut_subcommands(|subcommand| with_defaults(subcommand, settings))
}
