//! Read-only queries of the whole nftables ruleset, including other programs' tables.

use std::net::IpAddr;

use rustix::io::Errno;

use crate::attribute::{Writer, address, find, read};
use crate::socket::{Error, query};
use crate::{Family, Hook, Table};

pub(crate) const GET_TABLE: u16 = 10 << 8 | 1;
pub(crate) const GET_CHAIN: u16 = 10 << 8 | 4;
pub(crate) const GET_SET: u16 = 10 << 8 | 10;
const GET_ELEMENTS: u16 = 10 << 8 | 13;
const GET_GENERATION: u16 = 10 << 8 | 16;
pub(crate) const DUMP: u16 = 0x300;

/// A base chain of type `filter`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FilterChain {
    /// The table that contains it.
    pub table: Table,
    /// The chain's name.
    pub name: String,
    /// The hook it is attached to.
    pub hook: Hook,
    /// Whether its policy is `drop`.
    pub drops: bool,
}

/// The ruleset's generation ID, which changes with every transaction in this network namespace.
///
/// # Errors
///
/// If the kernel has no nftables, or the process may not read them.
pub fn generation() -> Result<u32, Error> {
    let parse = |content: &[u8]| number(find(content, 1)?);
    let found = query(GET_GENERATION, 0, 0, &[], parse)?;
    found.first().copied().ok_or(Error::Silent)
}

/// The base chains of type `filter` in all tables of a family.
///
/// # Errors
///
/// As [`generation`].
pub fn filter_chains(family: Family) -> Result<Vec<FilterChain>, Error> {
    query(GET_CHAIN, DUMP, family as u8, &[], |content| {
        let hook = match number(find(find(content, 4)?, 1)?)? {
            0 => Hook::Prerouting,
            1 => Hook::Input,
            2 => Hook::Forward,
            3 => Hook::Output,
            4 => Hook::Postrouting,
            _ => return None,
        };
        (text(find(content, 7)?)? == "filter").then_some(())?;
        Some(FilterChain {
            table: Table::new(family, text(find(content, 1)?)?),
            name: text(find(content, 3)?)?.to_owned(),
            hook,
            drops: find(content, 5).and_then(number) == Some(0),
        })
    })
}

/// The keys of a set or map of single addresses; none if it does not exist.
///
/// # Errors
///
/// As [`generation`].
pub fn addresses_in(table: &Table, set: &str) -> Result<Vec<IpAddr>, Error> {
    keys(table, set, address)
}

/// The keys of a set of interface names; none if it does not exist.
///
/// # Errors
///
/// As [`generation`].
pub fn interfaces_in(table: &Table, set: &str) -> Result<Vec<String>, Error> {
    keys(table, set, |key| {
        let name = key.split(|it| *it == 0).next()?;
        String::from_utf8(name.to_vec()).ok()
    })
}

/// Whether a table exists.
///
/// # Errors
///
/// As [`generation`].
pub fn exists(table: &Table) -> Result<bool, Error> {
    let mut names = Writer::default();
    names.text(1, &table.name);
    match query(GET_TABLE, 0, table.family as u8, &names.0, |_| Some(())) {
        Err(Error::Socket(Errno::NOENT)) => Ok(false),
        found => Ok(!found?.is_empty()),
    }
}

fn keys<T>(
    table: &Table,
    set: &str,
    parse_key: impl Fn(&[u8]) -> Option<T>,
) -> Result<Vec<T>, Error> {
    let mut names = Writer::default();
    names.text(1, &table.name);
    names.text(2, set);
    let parse = |content: &[u8]| {
        let elements = read(find(content, 3)?);
        let keys = elements.filter_map(|(_, element)| parse_key(find(find(element, 1)?, 1)?));
        Some(keys.collect::<Vec<_>>())
    };
    match query(GET_ELEMENTS, DUMP, table.family as u8, &names.0, parse) {
        Err(Error::Socket(Errno::NOENT)) => Ok(Vec::new()),
        parts => Ok(parts?.into_iter().flatten().collect()),
    }
}

pub(crate) fn number(bytes: &[u8]) -> Option<u32> {
    bytes.try_into().ok().map(u32::from_be_bytes)
}

pub(crate) fn text(bytes: &[u8]) -> Option<&str> {
    std::str::from_utf8(bytes.strip_suffix(&[0])?).ok()
}
