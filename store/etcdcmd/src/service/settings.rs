//! The member's settings: `ETCD_*` variables in an environment file of systemd.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::Path;

use store::config::{self, Config};

use crate::service::error::Error;

pub(crate) const FILE: &str = "/etc/default/pintle-etcd";
/// The data directory that the unit sets if the file does not.
pub(crate) const DEFAULT_DATA_DIR: &str = "/var/lib/pintle-etcd";
pub(crate) const DATA_DIR: &str = "ETCD_DATA_DIR";
pub(crate) const CONFIG_FILE: &str = "ETCD_CONFIG_FILE";
const HEADER: &str =
    "# The member's settings. After a change, run `systemctl restart pintle-etcd`.\n";
/// The characters that a backslash escapes between double quotes.
const ESCAPED: [char; 4] = ['\\', '"', '$', '`'];

/// Variables by name.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Settings(pub(crate) BTreeMap<String, String>);

impl Settings {
    /// Those in [`FILE`], if it exists.
    pub(crate) fn installed() -> Result<Option<Self>, Error> {
        let Some(content) = osutil::systemd::files::read(Path::new(FILE))? else {
            return Ok(None);
        };
        let mut settings = Self::parse(&String::from_utf8_lossy(&content))?;
        settings
            .0
            .entry(DATA_DIR.into())
            .or_insert(DEFAULT_DATA_DIR.into());
        Ok(Some(settings))
    }

    /// What the member makes of them.
    pub(crate) fn config(&self) -> Result<Config, Error> {
        Ok(config::parse(&[], &Vec::from_iter(self.0.clone())).result?)
    }

    /// The data directory, even if another variable is invalid.
    pub(crate) fn data_dir(&self) -> Result<String, Error> {
        match self.0.get(DATA_DIR) {
            Some(path) if !self.0.contains_key(CONFIG_FILE) => Ok(path.clone()),
            _ => Ok(self.config()?.data_dir.display().to_string()),
        }
    }

    pub(crate) fn render(&self) -> String {
        let mut text = HEADER.to_owned();
        for (name, value) in &self.0 {
            let escape = |value: String, letter| value.replace(letter, &format!("\\{letter}"));
            let value = ESCAPED.into_iter().fold(value.clone(), escape);
            text += &format!("{name}=\"{value}\"\n");
        }
        text
    }

    fn parse(text: &str) -> Result<Self, Error> {
        let mut settings = Self::default();
        for (number, line) in (1..).zip(text.lines().map(str::trim)) {
            if line.is_empty() || line.starts_with(['#', ';']) {
                continue;
            }
            let (name, value) = assignment(line).ok_or(Error::Syntax(number))?;
            settings.0.insert(name.to_owned(), value);
        }
        Ok(settings)
    }
}

fn assignment(line: &str) -> Option<(&str, String)> {
    let (name, value) = line.split_once('=')?;
    let name = name.trim_end();
    // systemd would skip `export NAME=value`.
    if name.contains(char::is_whitespace) {
        return None;
    }
    Some((name, unquote(value.trim_start())?))
}

fn unquote(value: &str) -> Option<String> {
    if let Some(rest) = value.strip_prefix('\'') {
        return rest.strip_suffix('\'').map(str::to_owned);
    }
    let quoted = value.strip_prefix('"');
    let mut letters = match quoted {
        Some(rest) => rest.strip_suffix('"')?.chars(),
        None => value.chars(),
    };
    let mut plain = String::new();
    while let Some(mut letter) = letters.next() {
        if letter == '\\' {
            letter = letters.next()?;
            if quoted.is_some() && !ESCAPED.contains(&letter) {
                plain.push('\\');
            }
        }
        plain.push(letter);
    }
    Some(plain)
}
