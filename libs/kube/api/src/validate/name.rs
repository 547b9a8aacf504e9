//! Validation of DNS labels and subdomains, qualified names and ports, with apimachinery's messages
//! (`util/validation`). Each function returns the errors, so nothing for a valid value.

use crate::selector;

/// Validates a name. The second argument is true for a `generateName` prefix.
pub type Rule = fn(&str, bool) -> Vec<String>;

const LABEL: &str = "[a-z0-9]([-a-z0-9]*[a-z0-9])?";
const SUBDOMAIN: &str = "[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*";

fn is_low(byte: u8) -> bool {
    byte.is_ascii_lowercase() || byte.is_ascii_digit()
}

fn is_label(text: &str) -> bool {
    let bytes = text.as_bytes();
    bytes.first().is_some_and(|it| is_low(*it))
        && bytes.last().is_some_and(|it| is_low(*it))
        && bytes.iter().all(|it| is_low(*it) || *it == b'-')
}

fn is_subdomain(text: &str) -> bool {
    text.split('.').all(is_label)
}

/// The message for a value that is too long.
#[must_use]
pub(crate) fn max_length(max: usize) -> String {
    format!("must be no more than {max} characters")
}

/// The message for a value outside a range.
#[must_use]
pub(crate) fn range(min: i64, max: i64) -> String {
    format!("must be between {min} and {max}, inclusive")
}

/// The message for a value that does not match a pattern.
#[must_use]
pub(crate) fn form(text: &str, regex: &str, examples: &[&str]) -> String {
    if examples.is_empty() {
        return format!("{text} (regex used for validation is '{regex}')");
    }
    let examples: Vec<String> = examples.iter().map(|it| format!("'{it}', ")).collect();
    let examples = examples.join(" or ");
    format!("{text} (e.g. {examples}regex used for validation is '{regex}')")
}

/// A DNS label (RFC 1123).
#[must_use]
pub(crate) fn label(value: &str) -> Vec<String> {
    let mut problems = Vec::new();
    if value.len() > 63 {
        problems.push(max_length(63));
    }
    if is_label(value) {
        return problems;
    }
    if is_subdomain(value) {
        problems.push("must not contain dots".to_owned());
    } else {
        let text = "a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', \
                    and must start and end with an alphanumeric character";
        problems.push(form(text, LABEL, &["my-name", "123-abc"]));
    }
    problems
}

/// A DNS label that begins with a letter (RFC 1035).
#[must_use]
pub(crate) fn label_1035(value: &str) -> Vec<String> {
    let mut problems = Vec::new();
    if value.len() > 63 {
        problems.push(max_length(63));
    }
    if !is_label(value) || value.starts_with(|c: char| c.is_ascii_digit()) {
        let text = "a DNS-1035 label must consist of lower case alphanumeric characters or '-', start with an \
                    alphabetic character, and end with an alphanumeric character";
        problems.push(form(
            text,
            "[a-z]([-a-z0-9]*[a-z0-9])?",
            &["my-name", "abc-123"],
        ));
    }
    problems
}

/// A DNS subdomain (RFC 1123).
#[must_use]
pub fn subdomain(value: &str) -> Vec<String> {
    let mut problems = Vec::new();
    if value.len() > 253 {
        problems.push(max_length(253));
    }
    if !is_subdomain(value) {
        let text = "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or \
                    '.', and must start and end with an alphanumeric character";
        problems.push(form(text, SUBDOMAIN, &["example.com"]));
    }
    problems
}

/// A DNS subdomain whose labels may have underscores, but not at their end.
#[must_use]
pub(crate) fn subdomain_with_underscores(value: &str) -> Vec<String> {
    let mut problems = Vec::new();
    if value.len() > 253 {
        problems.push(max_length(253));
    }
    let is_label = |label: &str| {
        let bytes = label.strip_prefix('_').unwrap_or(label).as_bytes();
        bytes.first().is_some_and(|it| is_low(*it))
            && bytes.last().is_some_and(|it| is_low(*it))
            && bytes
                .iter()
                .all(|it| is_low(*it) || matches!(it, b'-' | b'_'))
    };
    if !value.split('.').all(is_label) {
        let text = "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '_', '-' or \
                    '.', and must start and end with an alphanumeric character";
        let label = "_?[a-z0-9]([-_a-z0-9]*[a-z0-9])?";
        problems.push(form(
            text,
            &format!("{label}(\\.{label})*"),
            &["example.com"],
        ));
    }
    problems
}

/// A subdomain whose first label may be `*`.
#[must_use]
pub(crate) fn wildcard_subdomain(value: &str) -> Vec<String> {
    let mut problems = Vec::new();
    if value.len() > 253 {
        problems.push(max_length(253));
    }
    if !value.strip_prefix("*.").is_some_and(is_subdomain) {
        let text = "a wildcard DNS-1123 subdomain must start with '*.', followed by a valid DNS subdomain, \
                    which must consist of lower case alphanumeric characters, '-' or '.' and end with an \
                    alphanumeric character";
        problems.push(form(
            text,
            &format!("\\*\\.{SUBDOMAIN}"),
            &["*.example.com"],
        ));
    }
    problems
}

/// A name with an optional prefix, as keys of labels are.
#[must_use]
pub fn qualified(value: &str) -> Vec<String> {
    selector::label_key(value)
}

/// The value of a label.
#[must_use]
pub fn label_value(value: &str) -> Vec<String> {
    selector::label_value(value)
}

/// A URL path segment, which every object name must be.
#[must_use]
pub fn path_segment(value: &str, prefix: bool) -> Vec<String> {
    if !prefix && matches!(value, "." | "..") {
        return vec![format!("may not be '{value}'")];
    }
    let illegal = ['/', '%'].into_iter().filter(|it| value.contains(*it));
    illegal
        .map(|it| format!("may not contain '{it}'"))
        .collect()
}

/// Masks the trailing dash that a `generateName` prefix may have.
fn masked(value: &str, prefix: bool) -> std::borrow::Cow<'_, str> {
    match value.strip_suffix('-') {
        Some(rest) if prefix && !rest.is_empty() => {
            let end = rest.char_indices().last().map_or(0, |(at, _)| at);
            format!("{}a", &rest[..end]).into()
        }
        _ => value.into(),
    }
}

/// Names that are DNS subdomains, as most are.
#[must_use]
pub fn is_subdomain_name(value: &str, prefix: bool) -> Vec<String> {
    subdomain(&masked(value, prefix))
}

/// Names that are DNS labels, as those of namespaces.
#[must_use]
pub fn is_label_name(value: &str, prefix: bool) -> Vec<String> {
    label(&masked(value, prefix))
}

/// Names that are DNS labels and begin with a letter, as those of services once had to.
#[must_use]
pub fn is_label_1035_name(value: &str, prefix: bool) -> Vec<String> {
    label_1035(&masked(value, prefix))
}

/// The number of a port.
#[must_use]
pub fn port(number: i64) -> Vec<String> {
    in_range(number, 1, 65535)
}

/// A number in a range.
#[must_use]
pub(crate) fn in_range(number: i64, min: i64, max: i64) -> Vec<String> {
    if (min..=max).contains(&number) {
        Vec::new()
    } else {
        vec![range(min, max)]
    }
}

/// A UID or GID.
#[must_use]
pub fn id(number: i64) -> Vec<String> {
    in_range(number, 0, i64::from(i32::MAX))
}

/// The name of a port.
#[must_use]
pub(crate) fn port_name(value: &str) -> Vec<String> {
    let mut problems = Vec::new();
    if value.len() > 15 {
        problems.push(max_length(15));
    }
    let bytes = value.as_bytes();
    if value.is_empty() || !bytes.iter().all(|it| is_low(*it) || *it == b'-') {
        let text = "must contain only alpha-numeric characters (a-z, 0-9), and hyphens (-)";
        problems.push(text.to_owned());
    }
    if !bytes.iter().any(u8::is_ascii_lowercase) {
        problems.push("must contain at least one letter (a-z)".to_owned());
    }
    if value.contains("--") {
        problems.push("must not contain consecutive hyphens".to_owned());
    }
    if value.starts_with('-') || value.ends_with('-') {
        problems.push("must not begin or end with a hyphen".to_owned());
    }
    problems
}

/// Validates a percentage such as `25%`.
#[must_use]
pub(crate) fn percent(value: &str) -> Vec<String> {
    let digits = value.strip_suffix('%').unwrap_or_default();
    if !digits.is_empty() && digits.bytes().all(|it| it.is_ascii_digit()) {
        return Vec::new();
    }
    let text = "a valid percent string must be a numeric string followed by an ending '%'";
    vec![form(text, "[0-9]+%", &["1%", "93%"])]
}

/// The name of an HTTP header.
#[must_use]
pub(crate) fn http_header(value: &str) -> Vec<String> {
    let is_valid = |it: u8| it.is_ascii_alphanumeric() || it == b'-';
    if !value.is_empty() && value.bytes().all(is_valid) {
        return Vec::new();
    }
    let text = "a valid HTTP header must consist of alphanumeric characters or '-'";
    vec![form(text, "[-A-Za-z0-9]+", &["X-Header-Name"])]
}

/// The name of a variable of the environment: printable ASCII without `=`.
#[must_use]
pub(crate) fn env_var(value: &str) -> Vec<String> {
    let mut problems = Vec::new();
    if value.is_empty() {
        problems.push("environment variable name must be non-empty".to_owned());
    }
    if !value
        .bytes()
        .all(|it| (b' '..=b'~').contains(&it) && it != b'=')
    {
        let text = "a valid environment variable name must consist only of printable ASCII characters other \
                    than '='";
        problems.push(text.to_owned());
    }
    problems
}

/// A C identifier.
#[must_use]
pub(crate) fn c_identifier(value: &str) -> Vec<String> {
    let is_valid = |it: u8| it.is_ascii_alphanumeric() || it == b'_';
    if !value.is_empty() && value.bytes().all(is_valid) && !value.as_bytes()[0].is_ascii_digit() {
        return Vec::new();
    }
    let text = "a valid C identifier must start with alphabetic character or '_', followed by a string of \
                alphanumeric characters or '_'";
    vec![form(
        text,
        "[A-Za-z_][A-Za-z0-9_]*",
        &["my_name", "MY_NAME", "MyName"],
    )]
}

/// A key of a config map or a secret: also the name of a file.
#[must_use]
pub(crate) fn config_key(value: &str) -> Vec<String> {
    let mut problems = Vec::new();
    if value.len() > 253 {
        problems.push(max_length(253));
    }
    let is_valid = |it: u8| it.is_ascii_alphanumeric() || matches!(it, b'-' | b'_' | b'.');
    if value.is_empty() || !value.bytes().all(is_valid) {
        let text = "a valid config key must consist of alphanumeric characters, '-', '_' or '.'";
        problems.push(form(
            text,
            "[-._a-zA-Z0-9]+",
            &["key.name", "KEY_NAME", "key-name"],
        ));
    }
    match value {
        "." | ".." => problems.push(format!("must not be '{value}'")),
        _ if value.starts_with("..") => problems.push("must not start with '..'".to_owned()),
        _ => {}
    }
    problems
}

#[cfg(test)]
mod tests;
