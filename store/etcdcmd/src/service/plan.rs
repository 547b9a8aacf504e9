//! Turns the flags and `ETCD_*` variables of `install` into settings that mean the same in any working directory.

use std::collections::BTreeMap;
use std::convert::Infallible;

use gocompat::flag::{self, FlagSet};
use store::config;
use store::config::flags::{self, Flag};
use store::config::value::{Kind, is_switch};

use crate::service::check::{is_log_file, key_file};
use crate::service::error::Error;
use crate::service::settings::{CONFIG_FILE, DATA_DIR, DEFAULT_DATA_DIR, Settings};

/// The settings for a member that was started here with these flags and variables.
pub(crate) fn settings(
    arguments: &[String],
    environment: &[(String, String)],
    installed: Option<&Settings>,
) -> Result<Settings, Error> {
    let config = config::parse(arguments, environment).result?;
    let mut given = Given::default();
    for (name, value) in environment.iter().filter(|(_, value)| !value.is_empty()) {
        let index = flags::ALL.iter().position(|it| it.variable() == *name);
        given.0.extend(index.map(|index| (index, value.clone())));
    }
    flag::parse(&mut given, arguments).map_err(|error| config::Error::Usage(error.to_string()))?;
    let mut settings = Settings::default();
    for (index, value) in given.0 {
        let flag = &flags::ALL[index];
        check_storable(flag, &value)?;
        // Download scripts set ETCD_VERSION for their own use.
        if !value.is_empty() && flag.kind != Kind::Ignored && flag.name != "version" {
            settings
                .0
                .insert(flag.variable(), with_absolute_paths(flag.name, &value)?);
        }
    }
    let has_file = settings.0.contains_key(CONFIG_FILE);
    if has_file && settings.0.len() > 1 {
        return Err(Error::Flag {
            flag: "config-file",
            reason: "the other flags and variables would be ignored; move them into the file",
        });
    }
    if !has_file && !settings.0.contains_key(DATA_DIR) {
        let data_dir = match installed {
            Some(installed) => installed.data_dir()?,
            None if config.data_dir.exists() => absolute(&config.data_dir.to_string_lossy())?,
            None => DEFAULT_DATA_DIR.into(),
        };
        settings.0.insert(DATA_DIR.into(), data_dir);
    }
    Ok(settings)
}

/// Values as they were written, by their index in [`flags::ALL`].
#[derive(Default)]
struct Given(BTreeMap<usize, String>);

impl FlagSet for Given {
    type Flag = usize;
    type Error = Infallible;

    fn lookup(&self, name: &[u8]) -> Option<usize> {
        flags::find(str::from_utf8(name).ok()?)
    }

    fn is_bool(&self, flag: usize) -> bool {
        is_switch(flags::ALL[flag].kind)
    }

    fn set(&mut self, flag: usize, value: &[u8]) -> Result<(), Infallible> {
        let stored = self.0.entry(flag).or_default();
        // Feature gates add up; of any other flag the last one counts.
        if flags::ALL[flag].kind == Kind::Gates && !stored.is_empty() {
            stored.push(',');
        } else {
            stored.clear();
        }
        stored.push_str(&String::from_utf8_lossy(value));
        Ok(())
    }
}

fn check_storable(flag: &Flag, value: &str) -> Result<(), Error> {
    let reason = if value.is_empty() && !flag.default.is_empty() {
        "its value is empty, which in a variable means the default"
    } else if value.contains(|it: char| it.is_control() || it == char::REPLACEMENT_CHARACTER) {
        "its value is not one line of UTF-8"
    } else {
        return Ok(());
    };
    Err(Error::Flag {
        flag: flag.name,
        reason,
    })
}

fn with_absolute_paths(flag: &str, value: &str) -> Result<String, Error> {
    let suffixes = ["-dir", "-file", "-cert", "-cacert", "-key"];
    if suffixes.iter().any(|suffix| flag.ends_with(suffix)) {
        return absolute(value);
    }
    let convert = |item: &str| match (flag, key_file(item)) {
        ("log-outputs", _) if is_log_file(item) => absolute(item),
        ("auth-token", Some((option, path))) => Ok(format!("{option}={}", absolute(path)?)),
        _ => Ok(item.to_owned()),
    };
    let items: Result<Vec<_>, _> = value.split(',').map(convert).collect();
    Ok(items?.join(","))
}

fn absolute(path: &str) -> Result<String, Error> {
    let path = std::path::absolute(path).map_err(Error::read(path))?;
    let text = path.to_str().map(str::to_owned);
    text.ok_or(Error::NotUtf8(path))
}
