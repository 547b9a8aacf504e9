//! The string formats of the `format` library.

use api::validate::name;
use serde_json::json;

use super::url::Url;

/// A format that `format.named` finds.
#[derive(Debug)]
pub(crate) struct NamedFormat {
    pub(crate) name: &'static str,
    /// The length of the regular expression for which a validation is charged.
    pub(crate) regex_size: u64,
    /// The violations of a string.
    pub(crate) validate: fn(&str) -> Vec<String>,
}

pub(crate) static FORMATS: [NamedFormat; 13] = [
    format("dns1123Label", 30, |text| name::is_label_name(text, false)),
    format("dns1123Subdomain", 60, |text| {
        name::is_subdomain_name(text, false)
    }),
    format("dns1035Label", 30, |text| {
        name::is_label_1035_name(text, false)
    }),
    format("qualifiedName", 60, name::qualified),
    format("dns1123LabelPrefix", 30, |text| {
        name::is_label_name(text, true)
    }),
    format("dns1123SubdomainPrefix", 60, |text| {
        name::is_subdomain_name(text, true)
    }),
    format("dns1035LabelPrefix", 30, |text| {
        name::is_label_1035_name(text, true)
    }),
    format("labelValue", 40, name::label_value),
    format("uri", 1103, |text| {
        Vec::from_iter(Url::parse_request(text).err().map(|it| it.to_string()))
    }),
    format("uuid", 70, |text| {
        openapi("uuid", text, "does not match the UUID format")
    }),
    format("byte", 84, |text| openapi("byte", text, "invalid base64")),
    format("date", 71, |text| openapi("date", text, "invalid date")),
    format("datetime", 71, |text| {
        openapi("date-time", text, "invalid datetime")
    }),
];

const fn format(
    name: &'static str,
    regex_size: u64,
    validate: fn(&str) -> Vec<String>,
) -> NamedFormat {
    NamedFormat {
        name,
        regex_size,
        validate,
    }
}

/// Checks a string as a CRD's schema with this `format` does.
fn openapi(format: &str, text: &str, violation: &str) -> Vec<String> {
    let validator = api::crd::Validator::new(&json!({"type": "string", "format": format}));
    let valid = validator.is_ok_and(|validator| validator.validate(&text.into()).is_empty());
    if valid {
        Vec::new()
    } else {
        vec![violation.to_owned()]
    }
}
