//! Semantic versions 2.0. The `semver` crate has other error messages, and orders by build metadata.

use gocompat::quote::quote;

use crate::error::{Result, error, fail};

/// A version without its build metadata, ordered by precedence.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Version {
    /// Major, minor and patch.
    pub(crate) numbers: [u64; 3],
    stage: Stage,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    PreRelease(Vec<Identifier>),
    Release,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Identifier {
    Number(u64),
    Word(String),
}

impl Version {
    pub(crate) fn parse(text: &str) -> Result<Self> {
        if text.is_empty() {
            return fail!("Version string empty");
        }
        let [major, minor, rest] = text.splitn(3, '.').collect::<Vec<_>>()[..] else {
            return fail!("No Major.Minor.Patch elements found");
        };
        let (rest, build) = split(rest, '+');
        let (patch, pre_release) = split(rest, '-');
        let numbers = [
            component(major, "Major")?,
            component(minor, "Minor")?,
            component(patch, "Patch")?,
        ];
        let stage = match pre_release {
            Some(text) => {
                Stage::PreRelease(text.split('.').map(identifier).collect::<Result<_>>()?)
            }
            None => Stage::Release,
        };
        match build.and_then(|build| {
            build
                .split('.')
                .find(|part| part.is_empty() || !is_word(part))
        }) {
            Some("") => fail!("Build meta data is empty"),
            Some(part) => fail!(
                "Invalid character(s) found in build meta data {}",
                quote(part)
            ),
            None => Ok(Self { numbers, stage }),
        }
    }

    /// Also accepts a leading `v`, leading zeros, and a missing minor or patch number.
    pub(crate) fn parse_normalized(text: &str) -> Result<Self> {
        let text = text.strip_prefix('v').unwrap_or(text);
        let missing = 2_usize.saturating_sub(text.matches('.').count());
        let last = text.rsplit('.').next().unwrap_or_default();
        if missing > 0 && last.contains(['+', '-']) {
            return fail!("short version cannot contain PreRelease/Build meta data");
        }
        let given: Vec<String> = text.splitn(3, '.').map(with_canonical_number).collect();
        Self::parse(&format!("{}{}", given.join("."), ".0".repeat(missing)))
    }
}

/// Writes the number at the start of a part without leading zeros. A part of several bytes that has none gets a 0.
fn with_canonical_number(part: &str) -> String {
    let (digits, suffix) = part.split_at(part.bytes().take_while(u8::is_ascii_digit).count());
    match part.len() {
        0 | 1 => part.to_owned(),
        _ => format!("{:0>1}{suffix}", digits.trim_start_matches('0')),
    }
}

fn split(text: &str, at: char) -> (&str, Option<&str>) {
    text.split_once(at)
        .map_or((text, None), |(head, tail)| (head, Some(tail)))
}

fn component(text: &str, name: &str) -> Result<u64> {
    if !is_digits(text) {
        return fail!(
            "Invalid character(s) found in {} number {}",
            name.to_lowercase(),
            quote(text)
        );
    }
    number(text, &format!("{name} number"))
}

fn identifier(text: &str) -> Result<Identifier> {
    match text {
        "" => fail!("Prerelease is empty"),
        _ if is_digits(text) => number(text, "Numeric PreRelease version").map(Identifier::Number),
        _ if is_word(text) => Ok(Identifier::Word(text.to_owned())),
        _ => fail!("Invalid character(s) found in prerelease {}", quote(text)),
    }
}

fn number(digits: &str, what: &str) -> Result<u64> {
    if digits.len() > 1 && digits.starts_with('0') {
        return fail!("{what} must not contain leading zeroes {}", quote(digits));
    }
    gocompat::strconv::parse_uint(digits.as_bytes(), 10).map_err(|cause| error!("{cause}"))
}

fn is_digits(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

fn is_word(text: &str) -> bool {
    text.bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
}
