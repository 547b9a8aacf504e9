//! The flag tables and parsed flag values of etcdctl's v2 commands. [`gocompat::flag`] implements the syntax.
//!
//! A flag may have two names; using both in one command line is an error.

use std::collections::BTreeMap;

use gocompat::flag::{self, FlagSet};

/// The type of a flag's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Needs no value: `-flag`, `-flag=false`.
    Switch,
    /// A signed 64-bit number, with an optional base prefix.
    Int,
    /// An arbitrary byte string.
    Text,
    /// A Go duration.
    Duration,
    /// A repeatable byte string.
    Texts,
}

/// One declared flag.
#[derive(Debug)]
pub(crate) struct Flag {
    /// Its names, the canonical one first.
    pub(crate) names: &'static [&'static str],
    /// The type of its value.
    pub(crate) kind: Kind,
    /// The default, as it would be typed.
    pub(crate) default: &'static str,
    /// One line for the help.
    pub(crate) help: &'static str,
}

impl Flag {
    /// A boolean, off by default.
    pub(crate) const fn switch(names: &'static [&'static str], help: &'static str) -> Self {
        Self::new(names, Kind::Switch, "false", help)
    }

    /// A number, 0 by default.
    pub(crate) const fn int(names: &'static [&'static str], help: &'static str) -> Self {
        Self::new(names, Kind::Int, "0", help)
    }

    /// A text, empty by default.
    pub(crate) const fn text(names: &'static [&'static str], help: &'static str) -> Self {
        Self::new(names, Kind::Text, "", help)
    }

    /// A flag of any type, with a default.
    pub(crate) const fn new(
        names: &'static [&'static str],
        kind: Kind,
        default: &'static str,
        help: &'static str,
    ) -> Self {
        Self {
            names,
            kind,
            default,
            help,
        }
    }

    /// The canonical name.
    pub(crate) fn name(&self) -> &'static str {
        self.names.first().copied().unwrap_or_default()
    }
}

/// Every command has it.
pub(crate) static HELP: Flag = Flag::switch(&["help", "h"], "show this help");
/// Only `etcdctl` itself has it.
pub(crate) static VERSION: Flag = Flag::switch(&["version", "v"], "show the version");

#[derive(Clone, Debug)]
enum Value {
    Switch(bool),
    Int(i64),
    Text(Vec<u8>),
    Duration(i64),
    Texts(Vec<Vec<u8>>),
}

impl Value {
    /// Parses a flag value. The terse error messages match Go's.
    fn parse(kind: Kind, text: &[u8]) -> Result<Self, flag::ValueError> {
        Ok(match kind {
            Kind::Switch => Self::Switch(flag::parse_bool(text)?),
            Kind::Int => Self::Int(flag::parse_int(text)?),
            Kind::Text => Self::Text(text.to_vec()),
            Kind::Duration => Self::Duration(flag::parse_duration(text)?),
            Kind::Texts => Self::Texts(vec![text.to_vec()]),
        })
    }
}

/// A command's flags and their parsed values.
#[derive(Debug)]
pub(crate) struct Set {
    flags: Vec<&'static Flag>,
    /// The values that were set, by canonical name.
    given: BTreeMap<&'static str, Value>,
    /// All names that were used.
    used: Vec<&'static str>,
    /// The positional arguments.
    pub(crate) args: Vec<Vec<u8>>,
}

impl Set {
    /// All flags at their defaults.
    pub(crate) fn new(flags: Vec<&'static Flag>) -> Self {
        Self {
            flags,
            given: BTreeMap::new(),
            used: Vec::new(),
            args: Vec::new(),
        }
    }

    /// Parses flags up to the first positional argument.
    pub(crate) fn parse(&mut self, args: &[Vec<u8>]) -> Result<(), flag::Error> {
        let rest = flag::parse(self, args)?;
        self.args = rest.to_vec();
        Ok(())
    }

    /// Parses flags mixed with arguments. Everything after `--` is an argument. Like etcdctl, this moves `--` before
    /// the arguments, unless `keeps_dashes`.
    pub(crate) fn parse_mixed(
        &mut self,
        args: &[Vec<u8>],
        keeps_dashes: bool,
    ) -> Result<(), flag::Error> {
        let (mut flags, mut others) = (Vec::new(), Vec::new());
        let mut takes_next = false;
        for (at, arg) in args.iter().enumerate() {
            let is_flag = self.knows(arg);
            if takes_next && !is_flag && !(keeps_dashes && arg == b"--") {
                takes_next = false;
                flags.push(arg.clone());
            } else if arg == b"--" {
                let position = if keeps_dashes { others.len() } else { 0 };
                others.insert(position, arg.clone());
                others.extend_from_slice(&args[at + 1..]);
                break;
            } else if is_flag {
                flags.push(arg.clone());
                // Even for a boolean flag: etcdctl does not check the type.
                takes_next = !arg.contains(&b'=');
            } else {
                others.push(arg.clone());
            }
        }
        flags.extend(others);
        self.parse(&flags)
    }

    /// Whether a word is one of the flags.
    fn knows(&self, word: &[u8]) -> bool {
        let body = word.strip_prefix(b"--").or_else(|| word.strip_prefix(b"-"));
        let name = body.and_then(|body| body.split(|byte| *byte == b'=').next());
        name.is_some_and(|name| self.lookup(name).is_some())
    }

    /// Returns the error message if two names of one flag were used.
    pub(crate) fn doubled(&self) -> Option<String> {
        self.flags.iter().find_map(|flag| {
            let mut used = flag.names.iter().filter(|name| self.used.contains(name));
            let (first, second) = (used.next()?, used.next()?);
            Some(format!(
                "Cannot use two forms of the same flag: {second} {first}"
            ))
        })
    }

    fn value(&self, name: &str) -> Option<Value> {
        let flag = self.flags.iter().find(|flag| flag.name() == name)?;
        let given = self.given.get(name).cloned();
        given.or_else(|| match flag.kind {
            Kind::Texts => None,
            kind => Value::parse(kind, flag.default.as_bytes()).ok(),
        })
    }

    /// Whether a switch is on.
    pub(crate) fn switch(&self, name: &str) -> bool {
        matches!(self.value(name), Some(Value::Switch(true)))
    }

    /// Returns the value of an integer flag.
    pub(crate) fn int(&self, name: &str) -> i64 {
        match self.value(name) {
            Some(Value::Int(number)) => number,
            _ => 0,
        }
    }

    /// Returns the value of a string flag.
    pub(crate) fn text(&self, name: &str) -> Vec<u8> {
        match self.value(name) {
            Some(Value::Text(text)) => text,
            _ => Vec::new(),
        }
    }

    /// A duration in nanoseconds.
    pub(crate) fn duration(&self, name: &str) -> i64 {
        match self.value(name) {
            Some(Value::Duration(nanos)) => nanos,
            _ => 0,
        }
    }

    /// Returns all values of a repeatable flag.
    pub(crate) fn texts(&self, name: &str) -> Vec<Vec<u8>> {
        match self.value(name) {
            Some(Value::Texts(texts)) => texts,
            _ => Vec::new(),
        }
    }
}

impl FlagSet for Set {
    /// The flag, and which of its names was used.
    type Flag = (&'static Flag, &'static str);
    type Error = flag::ValueError;

    fn lookup(&self, name: &[u8]) -> Option<Self::Flag> {
        self.flags.iter().find_map(|flag| {
            let name = flag.names.iter().find(|known| known.as_bytes() == name)?;
            Some((*flag, *name))
        })
    }

    fn is_bool(&self, (flag, _): Self::Flag) -> bool {
        flag.kind == Kind::Switch
    }

    fn set(&mut self, (flag, name): Self::Flag, text: &[u8]) -> Result<(), Self::Error> {
        let value = Value::parse(flag.kind, text)?;
        self.used.push(name);
        match (self.given.get_mut(flag.name()), value) {
            (Some(Value::Texts(before)), Value::Texts(more)) => before.extend(more),
            (_, value) => {
                self.given.insert(flag.name(), value);
            }
        }
        Ok(())
    }
}
