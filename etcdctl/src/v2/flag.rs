//! The flag tables and parsed flag values of etcdctl's v2 commands. [`gocompat::flag`] implements the syntax.
//!
//! A flag may have two names; using both in one command line is an error.

use std::collections::BTreeMap;

use gocompat::flag::{self, FlagSet};

/// What a flag's value is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Needs no value: `-flag`, `-flag=false`.
    Switch,
    /// A signed number of 64 bits, also with the prefixes of other bases.
    Int,
    /// An arbitrary byte string.
    Text,
    /// A Go duration.
    Duration,
    /// Any bytes; one more each time it is given.
    Texts,
}

/// One declared flag.
#[derive(Debug)]
pub(crate) struct Flag {
    /// Its names, the one it is asked by first.
    pub(crate) names: &'static [&'static str],
    /// What its value is.
    pub(crate) kind: Kind,
    /// What it is if it is not given, as it would be typed.
    pub(crate) default: &'static str,
    /// One line for the help.
    pub(crate) help: &'static str,
}

impl Flag {
    /// One that is off by default.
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

    /// One of any kind.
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

    /// The name that it is asked by.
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
    fn parse(kind: Kind, text: &[u8]) -> Result<Self, &'static str> {
        Ok(match kind {
            Kind::Switch => Self::Switch(flag::parse_bool(text)?),
            Kind::Int => Self::Int(flag::parse_int(text)?),
            Kind::Text => Self::Text(text.to_vec()),
            Kind::Duration => Self::Duration(flag::parse_duration(text)?),
            Kind::Texts => Self::Texts(vec![text.to_vec()]),
        })
    }
}

/// The flags of a command, and what a command line said of them.
#[derive(Debug)]
pub(crate) struct Set {
    flags: Vec<&'static Flag>,
    /// By first name; only what was given.
    given: BTreeMap<&'static str, Value>,
    /// All names that were used.
    used: Vec<&'static str>,
    /// What follows the flags.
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

    /// Reads flags up to the first word that is none; the rest are arguments.
    pub(crate) fn parse(&mut self, args: &[Vec<u8>]) -> Result<(), String> {
        let rest = flag::parse(self, args).map_err(|error| error.to_string())?;
        self.args = rest.to_vec();
        Ok(())
    }

    /// Reads flags wherever they stand; the rest are arguments. Behind `--` all are; etcdctl puts it in
    /// front of them, and so forgets where it stood, unless `keeps_dashes`.
    pub(crate) fn parse_mixed(
        &mut self,
        args: &[Vec<u8>],
        keeps_dashes: bool,
    ) -> Result<(), String> {
        let (mut flags, mut others) = (Vec::new(), Vec::new());
        let mut takes_next = false;
        for (at, arg) in args.iter().enumerate() {
            let is_flag = self.knows(arg);
            if takes_next && !is_flag && !(keeps_dashes && arg == b"--") {
                takes_next = false;
                flags.push(arg.clone());
            } else if arg == b"--" {
                let place = if keeps_dashes { others.len() } else { 0 };
                others.insert(place, arg.clone());
                others.extend_from_slice(&args[at + 1..]);
                break;
            } else if is_flag {
                flags.push(arg.clone());
                // Of a switch, too: etcdctl does not look which kind it is.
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

    /// What is to be said if two names of one flag were used.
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

    fn lookup(&self, name: &[u8]) -> Option<Self::Flag> {
        self.flags.iter().find_map(|flag| {
            let name = flag.names.iter().find(|known| known.as_bytes() == name)?;
            Some((*flag, *name))
        })
    }

    fn is_bool(&self, (flag, _): Self::Flag) -> bool {
        flag.kind == Kind::Switch
    }

    fn set(&mut self, (flag, name): Self::Flag, text: &[u8]) -> Result<(), String> {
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
