//! Reads `--config-file`, in YAML or JSON; see [`super::yaml`].
//!
//! Keys are the flag names, except for a few that are nested in sections. Values are typed: numbers for numeric
//! settings, a list for `log-outputs`, and durations as whole nanoseconds. Unknown keys are ignored, as in etcd,
//! unless they are the flag of a setting that restricts access.

use super::flags::{self, File, Flag};
use super::settings::Settings;
use super::url::Url;
use super::value::{self, Kind, Value};
use super::{Error, quote, yaml};
use serde_json::Value as Yaml;
use std::path::Path;

type Mapping = serde_json::Map<String, Yaml>;

/// Reads a file over the defaults.
pub(super) fn read(path: &Path) -> Result<Settings, Error> {
    let bytes = std::fs::File::open(path)
        .and_then(osutil::fs::read_settings)
        .map_err(|error| {
            let why = crate::config::file::os_error(&error);
            Error::Invalid(format!("open {}: {why}", path.display()))
        })?;
    let mut settings = Settings::new();
    let root = match yaml::parse(&bytes) {
        Ok(Yaml::Object(root)) => root,
        Ok(Yaml::Null) => return Ok(settings),
        Ok(other) => return Err(mismatch(&other, "Go value of type embed.configYAML")),
        Err(error) => {
            return Err(Error::Invalid(format!(
                "error converting YAML to JSON: {error}"
            )));
        }
    };
    for (at, flag) in flags::ALL.iter().enumerate() {
        if let Some(found) = lookup(flag, &root)? {
            set(&mut settings, at, flag, found)?;
        } else {
            check_not_misplaced(flag, &root)?;
        }
    }
    let tree = serde_json::to_value(&root).unwrap_or_default();
    settings.unknown_keys = super::ignored::unknown_keys(&tree);
    Ok(settings)
}

/// Formats an OS error as Go does.
pub(super) fn os_error(error: &std::io::Error) -> String {
    match error.kind() {
        std::io::ErrorKind::NotFound => "no such file or directory".into(),
        std::io::ErrorKind::PermissionDenied => "permission denied".into(),
        std::io::ErrorKind::IsADirectory => "is a directory".into(),
        _ => error.to_string().to_lowercase(),
    }
}

/// Looks up a setting in the file; `None` for `null`.
fn lookup<'a>(flag: &Flag, root: &'a Mapping) -> Result<Option<&'a Yaml>, Error> {
    let found = match flag.file {
        File::None => None,
        File::Same => entry(root, flag.name),
        File::In(section, name) => match entry(root, section) {
            None | Some(Yaml::Null) => None,
            Some(Yaml::Object(section)) => entry(section, name),
            Some(other) => {
                let target = match section {
                    "discovery-config" => {
                        "Config.discovery-config of type v3discovery.DiscoveryConfig".into()
                    }
                    "socket-options" => "Config.socket-options of type transport.SocketOpts".into(),
                    section => format!("configJSON.{section} of type embed.securityConfig"),
                };
                return Err(mismatch(
                    other,
                    &format!("Go struct field configYAML.{target}"),
                ));
            }
        },
    };
    Ok(found.filter(|value| !matches!(value, Yaml::Null)))
}

/// Fails if a setting that restricts access stands under its flag's name, where it would be ignored.
fn check_not_misplaced(flag: &Flag, root: &Mapping) -> Result<(), Error> {
    const RESTRICTING: [&str; 4] = [
        "client-cert-auth",
        "trusted-ca-file",
        "allowed-cn",
        "allowed-hostname",
    ];
    let is_on =
        |value: &Yaml| !value.is_null() && value != "" && yaml::boolean(value) != Some(false);
    match flag.file {
        File::In(section, name)
            if RESTRICTING.contains(&name) && entry(root, flag.name).is_some_and(is_on) =>
        {
            Err(Error::Invalid(format!(
                "config field {} would protect nothing there; write it as {name} under {section}",
                flag.name
            )))
        }
        _ => Ok(()),
    }
}

/// The value of a name, in whatever case it is written. Go decodes the keys in sorted order, so of several
/// spellings the greatest wins.
fn entry<'a>(map: &'a Mapping, name: &str) -> Option<&'a Yaml> {
    map.iter()
        .filter(|(key, _)| key.eq_ignore_ascii_case(name))
        .max_by_key(|(key, _)| *key)
        .map(|(_, value)| value)
}

/// Converts a YAML value and stores it in a setting.
fn set(settings: &mut Settings, at: usize, flag: &Flag, found: &Yaml) -> Result<(), Error> {
    let go_type = match flag.kind {
        Kind::Bool => "bool",
        Kind::Int => "int",
        Kind::Uint => "uint",
        Kind::Uint32 => "uint32",
        Kind::Duration => "time.Duration",
        Kind::List if flag.name != "host-whitelist" => "[]string",
        _ => "string",
    };
    let wrong = || {
        let field = format!(
            "Go struct field configYAML.Config.{} of type {go_type}",
            flag.name
        );
        mismatch(found, &field)
    };
    let value = match flag.kind {
        Kind::Bool => yaml::boolean(found).map(Value::Bool),
        Kind::Int => yaml::integer(found).map(Value::Int),
        Kind::Duration => yaml::integer(found).map(Value::Duration),
        Kind::Uint => yaml::integer(found).map(Value::Uint),
        Kind::Uint32 => yaml::integer::<u32>(found).map(|number| Value::Uint(number.into())),
        Kind::List if flag.name != "host-whitelist" => match found {
            Yaml::Array(items) => {
                let texts = items.iter().map(|item| item.as_str().map(str::to_owned));
                texts.collect::<Option<Vec<_>>>().map(Value::List)
            }
            _ => None,
        },
        // Enumerated values are validated later, with their own error.
        Kind::OneOf(_) | Kind::SomeOf(_) => found.as_str().map(|text| Value::Text(text.into())),
        _ => match found.as_str() {
            Some("") if flag.kind != Kind::Text => return Ok(()),
            Some(text) => Some(from_text(flag, text, settings.value(at))?),
            None => None,
        },
    };
    settings.set(at, value.ok_or_else(wrong)?);
    Ok(())
}

/// Parses a value that has the same syntax as its flag.
fn from_text(flag: &Flag, text: &str, current: &Value) -> Result<Value, Error> {
    if flag.kind == Kind::Urls {
        return Url::parse_list(text).map(Value::Urls).map_err(|why| {
            Error::Plain(format!("unexpected error setting up {}: {why}", flag.name))
        });
    }
    value::parse(flag.kind, text, Some(current)).map_err(|why| match flag.kind {
        Kind::Gates => Error::Invalid(why.to_string()),
        _ => Error::Invalid(format!(
            "invalid value {} for {}: {why}",
            quote(text),
            flag.name
        )),
    })
}

/// The text Go's decoder has for a value of the wrong type.
fn mismatch(found: &Yaml, target: &str) -> Error {
    let found = match found {
        Yaml::Bool(_) => "bool",
        Yaml::Number(_) => "number",
        Yaml::Array(_) => "array",
        Yaml::Object(_) => "object",
        _ => "string",
    };
    let cause = format!("json: cannot unmarshal {found} into {target}");
    Error::Invalid(format!(
        "error unmarshaling JSON: while decoding JSON: {cause}"
    ))
}
