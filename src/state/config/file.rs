//! The meaning of a config file: each key is checked against the flag of that name.

use std::error::Error as _;
use std::ffi::{OsStr, OsString};
use std::path::Path;

use anyhow::{Context, anyhow, bail, ensure};
use clap::{Arg, ArgAction, Command, ValueHint};
use serde_norway::Value;

use super::yaml::{self, Entry};
use super::{ID, flag_of};

/// A valid key, and the values of its flag. A switch that is off has none.
#[derive(Debug)]
pub(super) struct Setting {
    pub(super) key: String,
    pub(super) values: Vec<OsString>,
}

/// Reads a file for the subcommand `name` of `root`: `up` or `join`.
pub(super) fn read(path: &Path, root: &Command, name: &str) -> anyhow::Result<Vec<Setting>> {
    let shown = path.display();
    let failed = || format!("failed to read the config file {shown}");
    let text = yaml::read(path).with_context(failed)?;
    let entries =
        yaml::parse(&text).with_context(|| format!("{shown} is not a valid config file"))?;
    let absolute = std::path::absolute(path).with_context(failed)?;
    let mut settings: Vec<Setting> = Vec::new();
    for (key, entry) in entries {
        let earlier = settings.iter().filter(|it| it.key == key).count();
        let values = match earlier {
            0 => flag(root, name, &key)
                .and_then(|arg| values(arg, entry, osutil::fs::parent(&absolute))),
            _ => Err(anyhow!(
                "duplicate key {key:?}: keep one, with a list if the flag is repeatable"
            )),
        };
        let values = values.with_context(|| match line_of(&text, &key, earlier) {
            Some(line) => format!("{shown}:{line}"),
            None => shown.to_string(),
        })?;
        settings.push(Setting { key, values });
    }
    Ok(settings)
}

/// The value that [`read`] turns back into these values of a flag.
pub(super) fn to_value<'a>(
    arg: &Arg,
    raw: impl Iterator<Item = &'a OsStr>,
) -> anyhow::Result<Value> {
    if !arg.get_action().takes_values() {
        return Ok(Value::Bool(true));
    }
    let mut values = Vec::new();
    for value in raw {
        let value = match is_path(arg) {
            true => std::path::absolute(value)?.into_os_string(),
            false => value.to_owned(),
        };
        let key = arg.get_long().unwrap_or_default();
        let text = value
            .to_str()
            .with_context(|| format!("--{key} is not UTF-8"))?;
        values.push(Value::from(text));
    }
    Ok(match is_list(arg) {
        true => Value::Sequence(values),
        false => values.pop().unwrap_or_default(),
    })
}

fn flag<'a>(root: &'a Command, name: &str, key: &str) -> anyhow::Result<&'a Arg> {
    let command = root.find_subcommand(name).unwrap_or(root);
    match flag_of(command, key) {
        Some(arg) if arg.get_id() == ID => {
            bail!("key \"config\" is not allowed: repeat --config to read several files")
        }
        Some(arg) => return Ok(arg),
        None => {}
    }
    let is_of_join = root
        .find_subcommand("join")
        .is_some_and(|join| flag_of(join, key).is_some());
    ensure!(
        !is_of_join,
        "key {key:?} is a flag of `pintle join`, not of `pintle {name}`"
    );
    let wanted = key.trim_matches('-').to_lowercase();
    let likeness = |valid: &&str| {
        let (wanted, valid) = (wanted.replace(['-', '_'], ""), valid.replace('-', ""));
        let shared = f64::from(u8::from(valid.contains(&wanted) || wanted.contains(&valid)));
        strsim::normalized_damerau_levenshtein(&wanted, &valid) + shared / 4.0
    };
    let keys = command.get_arguments().filter(|arg| arg.get_id() != ID);
    let nearest = keys
        .filter_map(Arg::get_long)
        .max_by(|one, other| likeness(one).total_cmp(&likeness(other)));
    bail!(
        "unknown key {key:?}: the nearest valid key is {:?}; `pintle {name} --help` lists them all",
        nearest.unwrap_or_default()
    )
}

/// A relative path starts at `directory`, so that all commands find the same file.
fn values(arg: &Arg, entry: Entry, directory: &Path) -> anyhow::Result<Vec<OsString>> {
    let key = arg.get_long().unwrap_or_default();
    let is_switch = !arg.get_action().takes_values();
    let expected = match (is_switch, is_list(arg)) {
        (true, _) => "true or false",
        (false, true) => "a string or a list of strings",
        (false, false) => "one value",
    };
    let texts = match entry {
        Entry::Scalar(text) if is_switch => {
            return match text.trim().to_lowercase().as_str() {
                "true" | "yes" | "on" => Ok(vec!["true".into()]),
                "false" | "no" | "off" => Ok(Vec::new()),
                _ => bail!("key {key:?} takes {expected}, not {text:?}"),
            };
        }
        Entry::Scalar(text) => vec![text],
        Entry::List(texts) if is_list(arg) => texts,
        Entry::Empty if is_list(arg) => Vec::new(),
        Entry::Empty => bail!("key {key:?} has no value: it takes {expected}"),
        Entry::List(_) => bail!("key {key:?} takes {expected}, not a list"),
        Entry::Nested => {
            bail!("key {key:?} takes {expected}, not a mapping or an empty or nested item")
        }
    };
    let value = |text: &String| -> anyhow::Result<OsString> {
        // A block scalar ends with a line break.
        let text = text.trim_end_matches('\n');
        ensure!(
            !text.contains('\u{fffd}'),
            "key {key:?} is not UTF-8: save the file in that encoding"
        );
        check(arg, text).map_err(|cause| anyhow!("invalid value for key {key:?}: {cause}"))?;
        if !is_path(arg) {
            return Ok(text.into());
        }
        ensure!(
            !text.starts_with("~/"),
            "key {key:?} starts with ~, which only a shell expands: write the whole path"
        );
        Ok(directory.join(text).into())
    };
    texts.iter().map(value).collect()
}

/// Runs the flag's own value parser. The message leaves the value out, as that may be a secret.
fn check(arg: &Arg, text: &str) -> Result<(), String> {
    let alone = Arg::new("value")
        .long("value")
        .action(ArgAction::Append)
        .value_parser(arg.get_value_parser().clone())
        .value_delimiter(arg.get_value_delimiter())
        .ignore_case(arg.is_ignore_case_set());
    let parsed = Command::new("config")
        .arg(alone)
        .try_get_matches_from(["config", &format!("--value={text}")]);
    let Err(error) = parsed else {
        return Ok(());
    };
    let choices = arg.get_possible_values();
    let choices: Vec<&str> = choices.iter().map(|choice| choice.get_name()).collect();
    Err(match error.source() {
        Some(cause) => cause.to_string(),
        None if choices.is_empty() => "it is empty".to_owned(),
        None => format!("expected one of {}", choices.join(", ")),
    })
}

fn is_list(arg: &Arg) -> bool {
    matches!(arg.get_action(), ArgAction::Append)
}

fn is_path(arg: &Arg) -> bool {
    matches!(
        arg.get_value_hint(),
        ValueHint::AnyPath | ValueHint::FilePath | ValueHint::DirPath
    )
}

/// The number of the line that has a key, skipping `earlier` occurrences.
fn line_of(text: &str, key: &str, earlier: usize) -> Option<usize> {
    let has_key = |line: &str| {
        let (name, _) = line.split_once(':').unwrap_or_default();
        name.trim().trim_matches(['"', '\'']) == key
    };
    let mut lines = (1..).zip(text.lines()).filter(|(_, line)| has_key(line));
    lines.nth(earlier).map(|(number, _)| number)
}
