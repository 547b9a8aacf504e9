//! The meaning of a config file: each key is checked against the flag of that name.
//!
//! Scalars keep their text, as on a command line: `1.10` and `0123` do not turn into numbers.

use std::error::Error as _;
use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::path::Path;

use anyhow::{Context, anyhow, bail, ensure};
use clap::{Arg, ArgAction, Command, ValueHint};
use serde_json::Value;

use super::{ID, flag_of};
use crate::state::document::item::{Content, Item};
use crate::state::document::yaml;

/// A valid key, and the values of its flag. A switch that is off has none.
#[derive(Debug)]
pub(super) struct Setting {
    pub(super) key: String,
    pub(super) values: Vec<OsString>,
}

/// Reads a file for the subcommand `name` of `root`: `up` or `join`.
pub(super) fn read(path: &Path, root: &Command, name: &str) -> anyhow::Result<Vec<Setting>> {
    let entries = entries(path)?;
    let absolute =
        std::path::absolute(path).with_context(|| format!("failed to find {}", path.display()))?;
    let setting = |entry: Item| -> anyhow::Result<Setting> {
        let values = flag(root, name, &entry.key)
            .and_then(|arg| values(arg, &entry, osutil::fs::parent(&absolute)))
            .with_context(|| format!("{}:{}", path.display(), entry.line))?;
        let key = entry.key;
        Ok(Setting { key, values })
    };
    entries.into_iter().map(setting).collect()
}

/// The entries of a file in their order, with unchecked keys and values.
pub(super) fn entries(path: &Path) -> anyhow::Result<Vec<Item>> {
    let shown = path.display();
    let bytes = File::open(path).and_then(osutil::fs::read_settings);
    let bytes = bytes.with_context(|| format!("failed to read the config file {shown}"))?;
    let entries = yaml::read(&bytes).and_then(|documents| match &documents[..] {
        [] => Ok(Vec::new()),
        [root] => root.entries().map(<[Item]>::to_vec),
        [_, second, ..] => {
            Err(second.mistake("a second document begins here: repeat --config instead"))
        }
    });
    entries.map_err(|problem| anyhow!("{shown}:{problem}"))
}

/// An entry's scalar, or those of its list. `None` if it has a mapping, or an empty or nested item.
pub(super) fn texts(entry: &Item) -> Option<Vec<&str>> {
    let items = entry.list().unwrap_or(std::slice::from_ref(entry));
    let texts = items
        .iter()
        .map(|it| it.text().ok().filter(|_| !it.is_null()));
    texts.collect()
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
        true => Value::Array(values),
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
fn values(arg: &Arg, entry: &Item, directory: &Path) -> anyhow::Result<Vec<OsString>> {
    let key = arg.get_long().unwrap_or_default();
    let is_switch = !arg.get_action().takes_values();
    let expected = match (is_switch, is_list(arg)) {
        (true, _) => "true or false",
        (false, true) => "a string or a list of strings",
        (false, false) => "one value",
    };
    let Some(texts) = texts(entry) else {
        bail!("key {key:?} takes {expected}, not a mapping or an empty or nested item")
    };
    match (&entry.content, &texts[..]) {
        (Content::Null, _) => ensure!(
            is_list(arg),
            "key {key:?} has no value: it takes {expected}"
        ),
        (Content::List(_), _) => ensure!(is_list(arg), "key {key:?} takes {expected}, not a list"),
        (_, [text]) if is_switch => {
            return match text.trim().to_lowercase().as_str() {
                "true" | "yes" | "on" => Ok(vec!["true".into()]),
                "false" | "no" | "off" => Ok(Vec::new()),
                _ => bail!("key {key:?} takes {expected}, not {text:?}"),
            };
        }
        _ => {}
    }
    let value = |text: &str| -> anyhow::Result<OsString> {
        ensure!(
            !text.contains('\u{fffd}'),
            "key {key:?} is not UTF-8: save the file in that encoding"
        );
        check(arg, text).with_context(|| format!("invalid value for key {key:?}"))?;
        if !is_path(arg) {
            return Ok(text.into());
        }
        ensure!(
            !text.starts_with("~/"),
            "key {key:?} starts with ~, which only a shell expands: write the whole path"
        );
        Ok(directory.join(text).into())
    };
    texts.into_iter().map(value).collect()
}

/// Runs the flag's own value parser. The message leaves the value out, as that may be a secret.
fn check(arg: &Arg, text: &str) -> anyhow::Result<()> {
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
    match error.source() {
        Some(cause) => bail!("{cause}"),
        None if choices.is_empty() => bail!("it is empty"),
        None => bail!("expected one of {}", choices.join(", ")),
    }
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
