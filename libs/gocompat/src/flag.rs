//! The command-line syntax and error messages of Go's `flag` package.
//!
//! A flag has one dash or two: `-name x`, `--name=x`, `-switch`, `-switch=false`. Parsing stops after `--` and before
//! the first argument that is not a flag. A program describes and stores its flags by implementing [`FlagSet`], which
//! [`crate::pflag`] builds on too. docs/adr/0006 says why clap is not used.

#[cfg(test)]
pub(crate) mod tests;

use std::fmt;

use crate::quote::quote;
use crate::strconv::{self, ErrorKind, NumError};

/// A program's flags and their values.
pub trait FlagSet {
    /// Identifies a declared flag.
    type Flag: Copy;
    /// Why a value is invalid.
    type Error: fmt::Display;

    /// Finds a flag by its name, given without dashes.
    fn lookup(&self, name: &[u8]) -> Option<Self::Flag>;

    /// Whether the flag is a boolean: alone it means `true`, and it never consumes the next argument.
    fn is_bool(&self, flag: Self::Flag) -> bool;

    /// Parses and stores a value.
    ///
    /// # Errors
    /// Returns why the value is invalid. The parser adds the flag's name and the value.
    fn set(&mut self, flag: Self::Flag, value: &[u8]) -> Result<(), Self::Error>;
}

/// A rejected command line. It displays as Go's message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// No flag has this name. Go shows the usage instead if it is `h` or `help`.
    #[error("flag provided but not defined: -{0}")]
    Undefined(String),
    /// Bad syntax, or a missing or invalid value.
    #[error("{0}")]
    Invalid(String),
}

/// A rejected value, of which the `flag` package reports only the kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ValueError {
    /// It is malformed.
    #[error("parse error")]
    Syntax,
    /// The number does not fit the type.
    #[error("value out of range")]
    Range,
}

/// Parses the leading flags of `args` into `flags` and returns the remaining arguments.
///
/// # Errors
/// Stops at the first flag that is malformed, is undefined, or has a missing or invalid value.
pub fn parse<'a, A: AsRef<[u8]>>(
    flags: &mut impl FlagSet,
    args: &'a [A],
) -> Result<&'a [A], Error> {
    let mut rest = args;
    while let [arg, after @ ..] = rest {
        let arg = arg.as_ref();
        let body = match arg {
            b"--" => return Ok(after),
            [b'-', b'-', body @ ..] | [b'-', body @ ..] if !body.is_empty() => body,
            _ => break,
        };
        rest = after;
        let (name, inline) = split(arg, body)?;
        let flag = flags.lookup(name);
        let name = String::from_utf8_lossy(name);
        let flag = flag.ok_or_else(|| Error::Undefined(name.to_string()))?;
        let is_bool = flags.is_bool(flag);
        let value = match (inline, rest) {
            (Some(value), _) => value,
            (None, _) if is_bool => b"true",
            (None, [value, after @ ..]) => {
                rest = after;
                value.as_ref()
            }
            (None, []) => return Err(Error::Invalid(format!("flag needs an argument: -{name}"))),
        };
        flags.set(flag, value).map_err(|cause| {
            let value = quote(value);
            Error::Invalid(match is_bool {
                true => format!("invalid boolean value {value} for -{name}: {cause}"),
                false => format!("invalid value {value} for flag -{name}: {cause}"),
            })
        })?;
    }
    Ok(rest)
}

/// Splits `body`, which is `arg` without its dashes, into the name and the value after the first `=`.
pub(crate) fn split<'a>(arg: &[u8], body: &'a [u8]) -> Result<(&'a [u8], Option<&'a [u8]>), Error> {
    if matches!(body.first(), Some(b'-' | b'=')) {
        let arg = String::from_utf8_lossy(arg);
        return Err(Error::Invalid(format!("bad flag syntax: {arg}")));
    }
    Ok(match body.iter().position(|byte| *byte == b'=') {
        Some(at) => (&body[..at], Some(&body[at + 1..])),
        None => (body, None),
    })
}

fn terse(error: NumError) -> ValueError {
    match error.kind {
        ErrorKind::Syntax => ValueError::Syntax,
        ErrorKind::Range => ValueError::Range,
    }
}

/// Parses the value of a `flag.Bool`.
///
/// # Errors
/// `parse error`.
pub fn parse_bool(text: &[u8]) -> Result<bool, ValueError> {
    strconv::parse_bool(text).map_err(terse)
}

/// Parses the value of a `flag.Int64`.
///
/// # Errors
/// `parse error` or `value out of range`.
pub fn parse_int(text: &[u8]) -> Result<i64, ValueError> {
    strconv::parse_int(text, 0).map_err(terse)
}

/// Parses the value of a `flag.Uint64`.
///
/// # Errors
/// `parse error` or `value out of range`.
pub fn parse_uint(text: &[u8]) -> Result<u64, ValueError> {
    strconv::parse_uint(text, 0).map_err(terse)
}

/// Parses the value of a `flag.Duration` into nanoseconds.
///
/// # Errors
/// `parse error`.
pub fn parse_duration(text: &[u8]) -> Result<i64, ValueError> {
    crate::duration::parse(&String::from_utf8_lossy(text)).map_err(|_| ValueError::Syntax)
}
