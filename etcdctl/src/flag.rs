//! The flag tables and parsed flag values of `etcdctl` and `etcdutl`. [`gocompat::pflag`] implements the syntax, which
//! clap cannot express (docs/adr/0006).
//!
//! A flag is declared once in a [`Flag`] table; parsing, help and `ETCDCTL_*` variables all read that table.

use std::collections::BTreeMap;

use gocompat::duration;
use gocompat::flag::{self, FlagSet};
use gocompat::pflag;
use gocompat::strconv;

pub(crate) use table::table;

mod table;

#[cfg(test)]
mod tests;

/// The type of a flag's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// `--flag`, `--flag=true`, `--flag=0`.
    Bool,
    /// A signed 64-bit number, also in hex, octal and binary with their prefixes.
    Int,
    /// An unsigned 64-bit number.
    Unsigned,
    /// An arbitrary byte string.
    Text,
    /// A Go duration.
    Duration,
    /// Comma-separated strings; repeating the flag appends.
    List,
}

/// One declared flag.
#[derive(Debug)]
pub(crate) struct Flag {
    /// Name after `--`.
    pub(crate) name: &'static str,
    /// Letter after `-`.
    pub(crate) short: Option<char>,
    /// The type of its value.
    pub(crate) kind: Kind,
    /// The default, as it would be typed.
    pub(crate) default: &'static str,
    /// One line for the help.
    pub(crate) help: &'static str,
}

impl Flag {
    /// A boolean, off by default.
    pub(crate) const fn switch(name: &'static str, help: &'static str) -> Self {
        Self::new(name, Kind::Bool, "false", help)
    }

    /// A number, 0 by default.
    pub(crate) const fn int(name: &'static str, help: &'static str) -> Self {
        Self::new(name, Kind::Int, "0", help)
    }

    /// A flag with a default.
    pub(crate) const fn new(
        name: &'static str,
        kind: Kind,
        default: &'static str,
        help: &'static str,
    ) -> Self {
        Self {
            name,
            short: None,
            kind,
            default,
            help,
        }
    }

    /// Adds a one-letter shorthand.
    pub(crate) const fn short(mut self, letter: char) -> Self {
        self.short = Some(letter);
        self
    }
}

/// `-h`, `--help`: every command has it.
pub(crate) static HELP: Flag = Flag::switch("help", "show this help").short('h');

/// A parsed value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Value {
    Bool(bool),
    Int(i64),
    Unsigned(u64),
    Text(Vec<u8>),
    Duration(i64),
    List(Vec<Vec<u8>>),
}

impl Value {
    fn parse(kind: Kind, text: &[u8]) -> anyhow::Result<Self> {
        Ok(match kind {
            Kind::Bool => Self::Bool(strconv::parse_bool(text)?),
            Kind::Int => Self::Int(strconv::parse_int(text, 0)?),
            Kind::Unsigned => Self::Unsigned(strconv::parse_uint(text, 0)?),
            Kind::Text => Self::Text(text.to_vec()),
            Kind::Duration => Self::Duration(duration::parse(&lossy(text))?),
            Kind::List if text.is_empty() => Self::List(Vec::new()),
            Kind::List => Self::List(text.split(|b| *b == b',').map(<[u8]>::to_vec).collect()),
        })
    }
}

/// A command's flags and their parsed values.
#[derive(Debug)]
pub(crate) struct Parsed {
    flags: Vec<&'static Flag>,
    values: BTreeMap<&'static str, Value>,
    changed: Vec<&'static str>,
    /// Arguments that are not flags, in order.
    pub(crate) args: Vec<Vec<u8>>,
    /// How many of [`Parsed::args`] preceded the first `--`, if there was one.
    pub(crate) dash: Option<usize>,
}

impl Parsed {
    /// All flags at their defaults.
    pub(crate) fn new(flags: Vec<&'static Flag>) -> Self {
        let values = flags
            .iter()
            .map(|flag| {
                let value = Value::parse(flag.kind, flag.default.as_bytes());
                (flag.name, value.expect("declared defaults are valid"))
            })
            .collect();
        Self {
            flags,
            values,
            changed: Vec::new(),
            args: Vec::new(),
            dash: None,
        }
    }

    /// Parses a command line.
    pub(crate) fn parse(&mut self, args: &[Vec<u8>]) -> Result<(), flag::Error> {
        let positional = pflag::parse(self, args)?;
        self.args = positional.args;
        self.dash = positional.dash;
        Ok(())
    }

    /// Sets a flag from its environment variable; a malformed value leaves the default, as etcdctl
    /// does.
    pub(crate) fn set_from_variable(&mut self, name: &str, text: &[u8]) {
        if let Some(flag) = self.lookup(name.as_bytes()) {
            // etcdctl ignores this error too.
            let _ = self.set(flag, text);
        }
    }

    /// Whether the command line (or a variable) set the flag.
    pub(crate) fn changed(&self, name: &str) -> bool {
        self.changed.contains(&name)
    }

    fn value(&self, name: &str) -> &Value {
        self.values
            .get(name)
            .expect("commands read only flags they declare")
    }

    /// The value of a [`Kind::Bool`] flag.
    pub(crate) fn switch(&self, name: &str) -> bool {
        matches!(self.value(name), Value::Bool(true))
    }

    /// The value of a [`Kind::Int`] flag.
    pub(crate) fn int(&self, name: &str) -> i64 {
        match self.value(name) {
            Value::Int(value) => *value,
            _ => unreachable!("{name} is declared as a number"),
        }
    }

    /// The value of a [`Kind::Unsigned`] flag.
    pub(crate) fn unsigned(&self, name: &str) -> u64 {
        match self.value(name) {
            Value::Unsigned(value) => *value,
            _ => unreachable!("{name} is declared as a number"),
        }
    }

    /// The value of a [`Kind::Text`] flag.
    pub(crate) fn text(&self, name: &str) -> &[u8] {
        match self.value(name) {
            Value::Text(value) => value,
            _ => unreachable!("{name} is declared as a text"),
        }
    }

    /// The value of a [`Kind::Duration`] flag; negative durations count as zero.
    pub(crate) fn duration(&self, name: &str) -> std::time::Duration {
        match self.value(name) {
            Value::Duration(nanos) => {
                std::time::Duration::from_nanos(u64::try_from(*nanos).unwrap_or(0))
            }
            _ => unreachable!("{name} is declared as a duration"),
        }
    }

    /// The value of a [`Kind::List`] flag.
    pub(crate) fn list(&self, name: &str) -> &[Vec<u8>] {
        match self.value(name) {
            Value::List(value) => value,
            _ => unreachable!("{name} is declared as a list"),
        }
    }

    /// The value as `--debug` prints it.
    pub(crate) fn shown(&self, name: &str) -> String {
        match self.value(name) {
            Value::Bool(value) => value.to_string(),
            Value::Int(value) => value.to_string(),
            Value::Unsigned(value) => value.to_string(),
            Value::Text(value) => lossy(value),
            Value::Duration(nanos) => duration::format(*nanos),
            Value::List(list) => {
                let items: Vec<_> = list.iter().map(|item| lossy(item)).collect();
                format!("[{}]", items.join(","))
            }
        }
    }
}

impl FlagSet for Parsed {
    type Flag = &'static Flag;
    type Error = anyhow::Error;

    fn lookup(&self, name: &[u8]) -> Option<Self::Flag> {
        let mut flags = self.flags.iter().copied();
        flags.find(|flag| flag.name.as_bytes() == name)
    }

    fn is_bool(&self, flag: Self::Flag) -> bool {
        flag.kind == Kind::Bool
    }

    fn set(&mut self, flag: Self::Flag, text: &[u8]) -> anyhow::Result<()> {
        let value = Value::parse(flag.kind, text)?;
        let again = self.changed(flag.name);
        match (self.values.get_mut(flag.name), value) {
            (Some(Value::List(list)), Value::List(more)) if again => list.extend(more),
            (_, value) => {
                self.values.insert(flag.name, value);
            }
        }
        if !again {
            self.changed.push(flag.name);
        }
        Ok(())
    }
}

impl pflag::FlagSet for Parsed {
    fn lookup_shorthand(&self, letter: char) -> Option<Self::Flag> {
        let mut flags = self.flags.iter().copied();
        flags.find(|flag| flag.short == Some(letter))
    }

    fn names(&self, flag: Self::Flag) -> (&str, Option<char>) {
        (flag.name, flag.short)
    }
}

/// Converts to UTF-8, only for messages on stderr; values for a server or stdout stay bytes.
pub(crate) fn lossy(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}
