//! IP addresses and CIDRs in the strict notation of Go's `net/netip`.
//!
//! The standard library parses valid addresses. The code here finds Go's explanation for the invalid ones.

use std::net::IpAddr;

use gocompat::quote::quote;
use ipnet::IpNet;

use crate::error::{Result, error, fail};

/// An address, and whether it has a zone.
pub(crate) fn parse_address(text: &str) -> Result<(IpAddr, bool)> {
    let (address, zone) = match text.split_once('%') {
        Some((address, zone)) if address.contains(':') && !zone.is_empty() => (address, true),
        _ => (text, false),
    };
    address.parse().map(|address| (address, zone)).map_err(|_| {
        let (problem, at) = diagnose(text).unwrap_or(("unable to parse IP", ""));
        let at = if at.is_empty() {
            String::new()
        } else {
            format!(" (at {})", quote(at))
        };
        error!("ParseAddr({}): {problem}{at}", quote(text))
    })
}

/// An address with a prefix length. Bits after the prefix are kept.
pub(crate) fn parse_prefix(text: &str) -> Result<IpNet> {
    let parse = || -> Result<IpNet> {
        let (address, bits) = text.rsplit_once('/').ok_or_else(|| error!("no '/'"))?;
        let (address, zone) = parse_address(address)?;
        if zone {
            return fail!("IPv6 zones cannot be present in a prefix");
        }
        let canonical = bits.len() == 1 || bits.starts_with(|c| ('1'..='9').contains(&c));
        let length = bits.parse::<i64>().ok().filter(|_| canonical);
        let length = length.ok_or_else(|| error!("bad bits after slash: {}", quote(bits)))?;
        let network = u8::try_from(length)
            .ok()
            .and_then(|length| IpNet::new(address, length).ok());
        network.ok_or_else(|| error!("prefix length out of range"))
    };
    parse().map_err(|problem| error!("netip.ParsePrefix({}): {problem}", quote(text)))
}

/// A problem, and the rest of the text from where it is.
type Problem<'a> = Option<(&'static str, &'a str)>;

fn diagnose(text: &str) -> Problem<'_> {
    match text.chars().find(|c| matches!(c, '.' | ':' | '%'))? {
        '.' => diagnose_v4(text),
        '%' => Some(("missing IPv6 address", "")),
        _ => match text.split_once('%') {
            Some((_, "")) => Some(("zone must be a non-empty string", "")),
            Some((address, _)) => diagnose_v6(address),
            None => diagnose_v6(text),
        },
    }
}

fn diagnose_v4(text: &str) -> Problem<'_> {
    let mut rest = text;
    for index in 0.. {
        let after = rest.trim_start_matches(|c: char| c.is_ascii_digit());
        let digits = &rest[..rest.len() - after.len()];
        return Some(match after.strip_prefix('.') {
            _ if digits.len() > 1 && digits.starts_with('0') => {
                ("IPv4 field has octet with leading zero", "")
            }
            _ if !digits.is_empty() && digits.parse::<u8>().is_err() => {
                ("IPv4 field has value >255", "")
            }
            None if after.is_empty() => {
                return (index < 3).then_some(("IPv4 address too short", ""));
            }
            None => ("unexpected character", after),
            Some(next) if digits.is_empty() || next.is_empty() => {
                ("IPv4 field must have at least one digit", after)
            }
            Some(_) if index == 3 => ("IPv4 address too long", ""),
            Some(next) => {
                rest = next;
                continue;
            }
        });
    }
    None
}

/// The problem of the leftmost field that has one, or else that of the number of groups.
fn diagnose_v6(text: &str) -> Problem<'_> {
    let first = if text.starts_with("::") { 2 } else { 0 };
    let colons = text[first..].match_indices(':');
    let mut starts = std::iter::once(first).chain(colons.map(|(at, _)| first + at + 1));
    let problem = starts.find_map(|start| diagnose_field(&text[..start], &text[start..]));
    problem.or(match count_groups(text) + usize::from(text.contains('.')) {
        8 => Some(("the :: must expand to at least one field of zeros", "")),
        _ => Some(("address string too short", "")),
    })
}

/// Judges the field at the start of `rest`. The fields in `before` have no problem.
fn diagnose_field<'a>(before: &str, rest: &'a str) -> Problem<'a> {
    let (groups, is_elided) = (count_groups(before), before.contains("::"));
    let follows_group = before.ends_with(':') && !before.ends_with("::");
    let digits = rest.bytes().take_while(u8::is_ascii_hexdigit).count();
    let problem = match (digits, rest.as_bytes().get(digits)) {
        (0, None) => {
            return follows_group.then_some(("colon must be followed by more characters", ":"));
        }
        (0, Some(b':')) if follows_group => is_elided.then_some("multiple :: in address")?,
        _ if groups == 8 => "trailing garbage after address",
        (0, _) => "each colon-separated field must have at least one digit",
        (5.., _) => "each group must have 4 or less digits",
        (_, None | Some(b':')) => return None,
        (_, Some(b'.')) => match (groups, is_elided) {
            (6, _) | (0..6, true) => return diagnose_v4(rest),
            (_, true) => "too many hex fields to fit an embedded IPv4 at the end of the address",
            (_, false) => "embedded IPv4 address must replace the final 2 fields of the address",
        },
        _ => return Some(("unexpected character, want colon", &rest[digits..])),
    };
    Some((problem, rest))
}

fn count_groups(text: &str) -> usize {
    text.split(':').filter(|field| !field.is_empty()).count()
}
