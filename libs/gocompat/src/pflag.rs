//! The command-line syntax and error messages of `spf13/pflag`, the flag library of cobra programs.
//!
//! Flags and positional arguments may be mixed until `--`. Long flags are `--name x` or `--name=x`. Shorthands are
//! `-w json`, `-wjson` or `-w=json`, and boolean ones combine (`-ab`). A boolean takes a value only after `=`.

#[cfg(test)]
mod tests;

use crate::flag::{self, Error};
use crate::quote::quote;

/// What pflag's syntax needs beyond [`flag::FlagSet`].
pub trait FlagSet: flag::FlagSet {
    /// Finds a flag by its shorthand letter.
    fn lookup_shorthand(&self, letter: char) -> Option<Self::Flag>;

    /// The flag's long name and its shorthand, for error messages.
    fn names(&self, flag: Self::Flag) -> (&str, Option<char>);
}

/// The arguments that are not flags.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Positional {
    /// The arguments, in order.
    pub args: Vec<Vec<u8>>,
    /// How many of them came before the first `--`, if there was one (`ArgsLenAtDash`).
    pub dash: Option<usize>,
}

/// Parses the flags among `args` into `flags` and returns the other arguments.
///
/// # Errors
/// Returns pflag's message for the first flag that is malformed, is unknown, or has a missing or invalid value.
pub fn parse(flags: &mut impl FlagSet, args: &[impl AsRef<[u8]>]) -> Result<Positional, Error> {
    let mut positional = Positional::default();
    let mut rest = args.iter().map(AsRef::as_ref);
    while let Some(arg) = rest.next() {
        match arg {
            b"--" => {
                positional.dash = Some(positional.args.len());
                positional.args.extend(rest.by_ref().map(<[u8]>::to_vec));
            }
            [b'-', b'-', body @ ..] => long(flags, arg, body, &mut rest)?,
            [b'-', letters @ ..] if !letters.is_empty() => shorthands(flags, letters, &mut rest)?,
            _ => positional.args.push(arg.to_vec()),
        }
    }
    Ok(positional)
}

fn long<'a>(
    flags: &mut impl FlagSet,
    arg: &[u8],
    body: &'a [u8],
    rest: &mut impl Iterator<Item = &'a [u8]>,
) -> Result<(), Error> {
    let (name, inline) = flag::split(arg, body)?;
    let Some(flag) = flags.lookup(name) else {
        let name = String::from_utf8_lossy(name);
        return Err(Error::Invalid(format!("unknown flag: --{name}")));
    };
    let value = match inline {
        Some(value) => value,
        None if flags.is_bool(flag) => b"true",
        None => rest
            .next()
            .ok_or_else(|| lacks_value(&String::from_utf8_lossy(arg)))?,
    };
    set(flags, flag, value)
}

fn shorthands<'a>(
    flags: &mut impl FlagSet,
    mut letters: &'a [u8],
    rest: &mut impl Iterator<Item = &'a [u8]>,
) -> Result<(), Error> {
    while let Some((&letter, tail)) = letters.split_first() {
        let (letter, shown) = (char::from(letter), String::from_utf8_lossy(letters));
        let Some(flag) = flags.lookup_shorthand(letter) else {
            let text = format!("unknown shorthand flag: '{letter}' in -{shown}");
            return Err(Error::Invalid(text));
        };
        let value = match tail {
            [b'=', value @ ..] if !value.is_empty() => value,
            _ if flags.is_bool(flag) => {
                set(flags, flag, b"true")?;
                letters = tail;
                continue;
            }
            [_, ..] => tail,
            [] => rest
                .next()
                .ok_or_else(|| lacks_value(&format!("'{letter}' in -{shown}")))?,
        };
        return set(flags, flag, value);
    }
    Ok(())
}

fn set<S: FlagSet>(flags: &mut S, flag: S::Flag, value: &[u8]) -> Result<(), Error> {
    flags.set(flag, value).map_err(|cause| {
        let names = match flags.names(flag) {
            (name, Some(letter)) => format!("-{letter}, --{name}"),
            (name, None) => format!("--{name}"),
        };
        let value = quote(value);
        Error::Invalid(format!(
            "invalid argument {value} for \"{names}\" flag: {cause}"
        ))
    })
}

fn lacks_value(flag: &str) -> Error {
    Error::Invalid(format!("flag needs an argument: {flag}"))
}
