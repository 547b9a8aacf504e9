//! The string formats and unions of declarative validation.

use serde_json::Value;

use crate::unstructured::is_set;
use crate::validate::condition;
use crate::validate::field::Field;
use crate::validate::name;

const LOWERCASE: &str = "a lowercase RFC 1123 subdomain must consist of lower case";

pub(super) fn short_name(field: &Field<'_>) {
    field.format(|value| in_bytes(name::label(value)));
}

pub(super) fn short_name_keys(field: &Field<'_>) {
    field.each_entry(|key, _| short_name(&field.holding(&key.into())));
}

pub(super) fn long_name(field: &Field<'_>) {
    field.optional_format(subdomain);
}

pub(super) fn caseless_name(field: &Field<'_>) {
    field.format(|value| {
        let reword = |reason: String| {
            let reason = reason.replace(LOWERCASE, "an RFC 1123 subdomain must consist of");
            reason.replace("'example.com'", "'Example.com'")
        };
        Vec::from_iter(
            subdomain(&value.to_ascii_lowercase())
                .into_iter()
                .map(reword),
        )
    });
}

pub(super) fn label_key(field: &Field<'_>) {
    field.format(name::qualified);
}

pub(super) fn uuid(field: &Field<'_>) {
    let is_hex = |group: &str| {
        group
            .bytes()
            .all(|c| matches!(c, b'0'..=b'9' | b'a'..=b'f'))
    };
    let groups = || field.text().split('-');
    if !groups().map(str::len).eq([8, 4, 4, 4, 12]) || !groups().all(is_hex) {
        field.invalid("must be a lowercase UUID in 8-4-4-4-12 format");
    }
}

pub(super) fn pool_name(field: &Field<'_>) {
    field.max_bytes(253);
    for (index, segment) in field.text().split('/').enumerate() {
        let prefix = format!("segment {index}");
        if segment.is_empty() {
            field.invalid(format!("{prefix}: must not be empty"));
        } else {
            part(field, &prefix, segment);
        }
    }
}

pub(super) fn extended_resource_name(field: &Field<'_>) {
    let value = field.text();
    if !value.contains('/') {
        field.invalid("a name must be a domain-prefixed path, such as 'example.com/my-prop'");
    } else if value.contains("kubernetes.io/") {
        field.invalid("must not have \"kubernetes.io/\" domain");
    }
    if value.starts_with("requests.") {
        field.invalid("must not have \"requests.\" prefix");
    }
    field.format(|value| name::qualified(&format!("requests.{value}")));
}

/// The name of a device attribute with its domain.
pub(super) fn fully_qualified_name(field: &Field<'_>) {
    let identifier = |id: &str| {
        let id = Value::from(id);
        field.holding(&id).max_bytes(32);
        field.holding(&id).format(name::c_identifier);
    };
    match field.text().split_once('/') {
        None => {
            identifier(field.text());
            field
                .invalid("a fully qualified name must be a domain and a name separated by a slash");
        }
        Some((_, id)) if id.contains('/') => {}
        Some((domain, id)) => {
            if domain.is_empty() {
                field.invalid_as("", "prefix must not be empty");
            } else {
                field.holding(&domain.into()).max_bytes(63);
                part(field, "prefix", domain);
            }
            if id.is_empty() {
                field.invalid_as("", "name must not be empty");
            } else {
                identifier(id);
            }
        }
    }
}

/// Each attribute of a device has exactly one value.
pub(super) fn attribute_values(attributes: &Field<'_>) {
    const MEMBERS: [&str; 8] = [
        "int", "bool", "string", "version", "ints", "bools", "strings", "versions",
    ];
    let all = || MEMBERS.map(|member| format!("`{member}`")).join(", ");
    attributes.each_entry(|_, attribute| {
        let is_given = |member: &&str| is_set(&attribute.value[*member]);
        let given = Vec::from_iter(MEMBERS.into_iter().filter(is_given));
        match given.len() {
            0 => attribute.invalid_as("", format!("must specify one of: {}", all())),
            1 => {}
            _ => attribute.invalid_as(
                format!("{{{}}}", given.join(", ")),
                format!("must specify exactly one of: {}", all()),
            ),
        }
    });
}

/// A CSR is not both approved and denied.
pub(super) fn one_decision(conditions: &Field<'_>) {
    let has = |kind| {
        conditions
            .items()
            .iter()
            .any(|one| condition::kind(one) == kind)
    };
    if has("Approved") && has("Denied") {
        let [approved, denied] =
            ["Approved", "Denied"].map(|kind| format!("conditions[{{\"type\": \"{kind}\"}}]"));
        conditions.invalid_as(
            format!("{{{approved}, {denied}}}"),
            format!("must specify at most one of: `{approved}`, `{denied}`"),
        );
    }
}

/// A priority level has the member that its type names.
pub(super) fn priority_level_members(spec: &Field<'_>) {
    member(spec, "exempt", "Exempt", false);
    member(spec, "limited", "Limited", true);
}

pub(super) fn limit_response_members(response: &Field<'_>) {
    member(response, "queuing", "Queue", true);
}

fn member(union: &Field<'_>, name: &str, of_type: &str, is_required: bool) {
    if union.value["type"] != of_type {
        union.get(name).forbid("");
    } else if is_required {
        union.get(name).require("");
    }
}

/// Checks that a part of a string is a DNS subdomain.
fn part(field: &Field<'_>, prefix: &str, part: &str) {
    for reason in subdomain(part) {
        field.invalid_as(part, format!("{prefix}: {reason}"));
    }
}

fn subdomain(value: &str) -> Vec<String> {
    in_bytes(name::subdomain(value))
}

/// Declarative formats count bytes where the hand-written ones say characters.
fn in_bytes(mut reasons: Vec<String>) -> Vec<String> {
    for reason in &mut reasons {
        if let Some(start) = reason.strip_suffix(" characters") {
            *reason = format!("{start} bytes");
        }
    }
    reasons
}
