//! OpenAPI string formats in CRD schemas (`format: uuid`, `date-time` and others), accepting what Kubernetes accepts.

use std::net::Ipv6Addr;
use std::sync::LazyLock;

use base64::Engine as _;
use gocompat::net::{parse_cidr_sloppy, parse_ip_sloppy};
use regex::Regex;

use crate::pem::BASE64;

const KNOWN: [&str; 26] = [
    "bsonobjectid",
    "byte",
    "cidr",
    "creditcard",
    "date",
    "datetime",
    "duration",
    "email",
    "hexcolor",
    "hostname",
    "ipv4",
    "ipv6",
    "isbn",
    "isbn10",
    "isbn13",
    "k8slongname",
    "k8sshortname",
    "mac",
    "password",
    "rgbcolor",
    "ssn",
    "uri",
    "uuid",
    "uuid3",
    "uuid4",
    "uuid5",
];

/// Whether a format is one that is checked for values of these types; others are left alone.
pub(super) fn applies(types: &[Box<str>], format: &str) -> bool {
    match types {
        [one] => match &**one {
            "string" => known(format),
            "integer" => matches!(format, "int32" | "int64"),
            "number" => matches!(format, "float" | "double"),
            _ => false,
        },
        _ => known(format),
    }
}

/// Whether this is a known string format, ignoring dashes.
pub(super) fn known(format: &str) -> bool {
    KNOWN.binary_search(&&*plain(format)).is_ok()
}

fn plain(format: &str) -> String {
    format.replace('-', "")
}

/// Whether a text is of a known format.
pub(super) fn holds(format: &str, value: &str) -> bool {
    match &*plain(format) {
        "bsonobjectid" => hex(value, &[24]),
        "byte" => BASE64.decode(value).is_ok() && !value.is_empty(),
        "cidr" => cidr(value),
        "creditcard" => credit_card(value),
        "date" => date(value),
        "datetime" => date_time(value),
        "duration" => duration(value),
        "email" => email(value),
        "hexcolor" => hex(value.strip_prefix('#').unwrap_or(value), &[3, 6]),
        "hostname" => hostname(value),
        "ipv4" => {
            // An IPv4 address embedded in an IPv6 address counts too.
            let within = value.contains('.') && value.parse::<Ipv6Addr>().is_ok();
            within || parse_ip_sloppy(value).is_some_and(|ip| ip.is_ipv4())
        }
        "ipv6" => value.parse::<Ipv6Addr>().is_ok(),
        "isbn" => isbn10(value) || isbn13(value),
        "isbn10" => isbn10(value),
        "isbn13" => isbn13(value),
        "k8slongname" => value.len() <= 253 && value.split('.').all(label),
        "k8sshortname" => value.len() <= 63 && label(value),
        "mac" => mac(value),
        "rgbcolor" => rgb(value),
        "ssn" => fits(&value.replace(' ', "-"), "999-99-9999"),
        "uri" => uri(value),
        "uuid" => uuid(value, None),
        "uuid3" => uuid(value, Some('3')),
        "uuid4" => uuid(value, Some('4')),
        "uuid5" => uuid(value, Some('5')),
        _ => true,
    }
}

/// Whether `value` equals `template`, in which `9` stands for any digit.
fn fits(value: &str, template: &str) -> bool {
    let shape = value
        .bytes()
        .map(|byte| if byte.is_ascii_digit() { b'9' } else { byte });
    shape.eq(template.bytes())
}

fn hex(value: &str, lengths: &[usize]) -> bool {
    lengths.contains(&value.len()) && value.bytes().all(|byte| byte.is_ascii_hexdigit())
}

fn cidr(value: &str) -> bool {
    parse_cidr_sloppy(value).is_some()
}

fn mac(value: &str) -> bool {
    let parts: Vec<_> = match value {
        it if it.contains(':') => it.split(':').collect(),
        it if it.contains('-') => it.split('-').collect(),
        it => it.split('.').collect(),
    };
    let size = if value.contains('.') { 4 } else { 2 };
    let bytes = parts.len() * size / 2;
    matches!(bytes, 6 | 8 | 20) && parts.iter().all(|part| hex(part, &[size]))
}

/// The five groups of RFC 9562; each hyphen is optional. The variant is checked only for versions 4 and 5.
fn uuid(value: &str, version: Option<char>) -> bool {
    let mut rest = value;
    let mut groups = [""; 5];
    for (at, length) in [8, 4, 4, 4, 12].into_iter().enumerate() {
        if at > 0 {
            rest = rest.strip_prefix('-').unwrap_or(rest);
        }
        match rest.split_at_checked(length) {
            Some((group, tail)) if hex(group, &[length]) => (groups[at], rest) = (group, tail),
            _ => return false,
        }
    }
    let has_variant = groups[3].starts_with(['8', '9', 'a', 'b', 'A', 'B']);
    let has_version = |version| groups[2].starts_with(version) && (version == '3' || has_variant);
    rest.is_empty() && version.is_none_or(has_version)
}

fn date(value: &str) -> bool {
    value.len() == 10 && value.parse::<jiff::civil::Date>().is_ok()
}

/// RFC 3339 without leap seconds. Kubernetes is laxer in three ways: any character may stand for the decimal point,
/// the offset has no range, and everything from a second `T` on is ignored.
fn date_time(value: &str) -> bool {
    let lower = value.to_lowercase();
    let mut parts = lower.split('t');
    let (Some(day), Some(time)) = (parts.next(), parts.next()) else {
        return false;
    };
    let without_offset = || {
        let (time, offset) = time.rsplit_once(['+', '-'])?;
        fits(offset, "99:99").then_some(time)
    };
    let local = time.strip_suffix('z').or_else(without_offset);
    let Some((clock, fraction)) = local.and_then(|time| time.split_at_checked(8)) else {
        return false;
    };
    let is_fraction = fraction.strip_prefix(|c| c != '\n').is_some_and(is_digits);
    let in_range = |(part, max)| part <= max;
    date(day)
        && fits(clock, "99:99:99")
        && clock.split(':').zip(["23", "59", "59"]).all(in_range)
        && (fraction.is_empty() || is_fraction)
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// The syntax of Go's `time.ParseDuration`, whatever the magnitude: `0`, or decimal numbers that each have a unit.
fn go_duration(value: &str) -> bool {
    let value = value.strip_prefix(['-', '+']).unwrap_or(value);
    let is_numeric = |c: char| c.is_ascii_digit() || c == '.';
    let mut numbers = value.split(|c| !is_numeric(c)).filter(|it| !it.is_empty());
    let mut units = value.split(is_numeric).filter(|it| !it.is_empty());
    value == "0"
        || (value.starts_with(is_numeric)
            && !value.ends_with(is_numeric)
            && numbers.all(|number| is_digits(&number.replacen('.', "", 1)))
            && units.all(|unit| matches!(unit, "ns" | "us" | "µs" | "μs" | "ms" | "s" | "m" | "h")))
}

/// A Go duration, or a text in which every word that follows a number is a unit: `22 ns`, `3 days`.
fn duration(value: &str) -> bool {
    const UNITS: [&str; 24] = [
        "ns",
        "nano",
        "nanosecond",
        "us",
        "µs",
        "micro",
        "microsecond",
        "ms",
        "milli",
        "millisecond",
        "s",
        "sec",
        "second",
        "m",
        "min",
        "minute",
        "h",
        "hr",
        "hour",
        "d",
        "day",
        "w",
        "wk",
        "week",
    ];
    let known = |unit: &str| {
        let one = unit.strip_suffix('s').filter(|it| it.len() > 1);
        UNITS.contains(&unit) || one.is_some_and(|it| UNITS.contains(&it))
    };
    let is_letter = |c: char| c.is_ascii_alphabetic() || c == 'µ';
    let after_digits = value.split(|c: char| c.is_ascii_digit()).skip(1);
    let mut words = after_digits
        .filter_map(|text| text.trim_start().split(|c| !is_letter(c)).next())
        .filter(|word| !word.is_empty())
        .peekable();
    go_duration(value) || (words.peek().is_some() && words.all(known))
}

/// An email address, with an optional display name.
fn email(value: &str) -> bool {
    let value = value.trim();
    let address = match value.strip_suffix('>').and_then(|it| it.rsplit_once('<')) {
        Some((_, address)) => address,
        None => value,
    };
    let Some((local, domain)) = address.rsplit_once('@') else {
        return false;
    };
    let atoms = |it: &str| {
        it.split('.').all(|atom| {
            let fits =
                |c: char| c.is_alphanumeric() || !c.is_ascii() || "!#$%&'*+-/=?^_`{|}~".contains(c);
            !atom.is_empty() && atom.chars().all(fits)
        })
    };
    let quoted = local.len() > 2 && local.starts_with('"') && local.ends_with('"');
    let literal = domain.starts_with('[') && domain.ends_with(']');
    (quoted || atoms(local)) && (literal || atoms(domain))
}

/// A host name as in RFC 1034, with Unicode letters and symbols allowed besides digits.
///
/// As in Kubernetes, the last of several labels must be two or more letters, and a name of one label may have a hyphen
/// only as its second character.
fn hostname(value: &str) -> bool {
    // The standard library does not expose Unicode's general categories.
    static CLASSES: LazyLock<[Regex; 2]> = LazyLock::new(|| {
        [r"^[-0-9\pL\pS]+$", r"^\pL{2,}$"].map(|it| Regex::new(it).expect("the pattern is valid"))
    });
    let [label, top_level] = &*CLASSES;
    let is_label = |it: &str| it.len() <= 63 && !it.starts_with('-') && label.is_match(it);
    if value.len() > 255 || !value.split('.').all(is_label) {
        return false;
    }
    match value.rsplit_once('.') {
        Some((labels, last)) => {
            top_level.is_match(last) && !labels.split('.').any(|it| it.ends_with('-'))
        }
        None => !value.chars().skip(2).any(|c| c == '-'),
    }
}

/// A host name label: letters, digits and inner dashes.
fn label(value: &str) -> bool {
    let alphanumeric = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
    let bytes = value.as_bytes();
    bytes
        .iter()
        .all(|byte| alphanumeric(*byte) || *byte == b'-')
        && bytes.first().is_some_and(|byte| alphanumeric(*byte))
        && bytes.last().is_some_and(|byte| alphanumeric(*byte))
}

/// An absolute path, or a URI with a scheme.
fn uri(value: &str) -> bool {
    let mut escapes = value.split('%').skip(1);
    let escaped = escapes.all(|it| it.get(..2).is_some_and(|it| hex(it, &[2])));
    let open = value.contains('[') != value.contains(']');
    if !escaped || open || value.chars().any(|c| c.is_ascii_control() || c == ' ') {
        return false;
    }
    if value.starts_with('/') || value == "*" {
        return true;
    }
    let scheme = value.split_once(':').map_or("", |(scheme, _)| scheme);
    scheme.starts_with(|c: char| c.is_ascii_alphabetic())
        && scheme
            .bytes()
            .all(|it| it.is_ascii_alphanumeric() || b"+-.".contains(&it))
}

fn rgb(value: &str) -> bool {
    let inner = value
        .strip_prefix("rgb(")
        .and_then(|it| it.strip_suffix(')'));
    let number = |it: &str| (it == "0" || !it.starts_with(['0', '+'])) && it.parse::<u8>().is_ok();
    let parts = inner.unwrap_or_default().split(',').map(str::trim);
    parts.clone().count() == 3 && parts.clone().all(number)
}

/// The digits of an ISBN.
fn digits(value: &str) -> Option<Vec<u32>> {
    if value.len() > 64 {
        return None;
    }
    let kept = value.chars().filter(|c| !matches!(c, '-' | ' '));
    kept.map(|c| c.to_digit(10)).collect()
}

fn isbn10(value: &str) -> bool {
    let (body, last) = match value.strip_suffix('X') {
        Some(body) => (body, Some(10)),
        None => (value, None),
    };
    let Some(mut all) = digits(body) else {
        return false;
    };
    all.extend(last);
    let sum: u32 = (1..).zip(&all).map(|(at, digit)| at * digit).sum();
    all.len() == 10 && sum.is_multiple_of(11)
}

fn isbn13(value: &str) -> bool {
    let Some(all) = digits(value) else {
        return false;
    };
    let weights = [1, 3].into_iter().cycle();
    let sum: u32 = weights
        .zip(&all)
        .map(|(weight, digit)| weight * digit)
        .sum();
    all.len() == 13 && sum.is_multiple_of(10)
}

/// The card networks that Kubernetes accepts: the length of their numbers, and their prefixes (ISO/IEC 7812).
#[rustfmt::skip]
const CARD_NETWORKS: [(usize, &[&str]); 8] = [
    (13, &["4"]),                                                  // Visa
    (16, &["4"]),                                                  // Visa
    (16, &["51", "52", "53", "54", "55"]),                         // Mastercard
    (15, &["34", "37"]),                                           // American Express
    (14, &["300", "301", "302", "303", "304", "305", "36", "38"]), // Diners Club
    (16, &["6011", "65"]),                                         // Discover
    (15, &["1800", "2131"]),                                       // JCB
    (16, &["35"]),                                                 // JCB
];

/// A number of a known card network that passes the Luhn check. Everything but digits is ignored.
fn credit_card(value: &str) -> bool {
    let plain: String = value.chars().filter(char::is_ascii_digit).collect();
    let is_issued = CARD_NETWORKS.iter().any(|(length, prefixes)| {
        plain.len() == *length && prefixes.iter().any(|prefix| plain.starts_with(prefix))
    });
    if !is_issued {
        return false;
    }
    let sum: u32 = (0..)
        .zip(plain.chars().rev().filter_map(|c| c.to_digit(10)))
        .map(|(at, digit): (u32, u32)| match (at % 2, digit * 2) {
            (0, _) => digit,
            (_, twice) if twice > 9 => twice - 9,
            (_, twice) => twice,
        })
        .sum();
    sum.is_multiple_of(10)
}
