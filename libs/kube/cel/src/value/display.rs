//! Values as text: in CEL's notation, and as error messages show them.

use std::fmt;

use gocompat::quote::quote;

use super::{Library, Map, Value};
use crate::error::Result;
use crate::formats::float;

/// A notation that distinguishes all types, with map entries sorted.
impl fmt::Display for Value<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Null => out.write_str("null"),
            Self::Bool(value) => write!(out, "{value}"),
            Self::Int(value) => write!(out, "{value}"),
            Self::Uint(value) => write!(out, "{value}u"),
            Self::Double(value) => write!(out, "double({})", float::general(*value)),
            Self::String(text) => out.write_str(&quote(&**text)),
            Self::Bytes(bytes) => write!(out, "b{}", quote(bytes)),
            Self::Duration(nanos) => {
                write!(out, "duration({})", gocompat::duration::format(*nanos))
            }
            Self::Timestamp(instant) => write!(out, "timestamp({instant})"),
            Self::List(list) => write!(
                out,
                "[{}]",
                list.iter().map(element).collect::<Vec<_>>().join(", ")
            ),
            Self::Map(map) => out.write_str(&entries(map)),
            Self::Optional(None) => out.write_str("optional.none()"),
            Self::Optional(Some(inner)) => write!(out, "optional.of({inner})"),
            Self::Type(name) => out.write_str(name),
            Self::Struct(object) => write!(out, "{}{}", object.type_name, entries(&object.fields)),
            Self::Opaque(opaque) => match opaque.library() {
                Library::Ip(address) => write!(out, "ip({address})"),
                Library::Cidr(network) => write!(out, "cidr({network})"),
                Library::Quantity { quantity, .. } => write!(out, "quantity({quantity})"),
                _ => write!(out, "<{}>", self.type_name()),
            },
            Self::Unknown(_) | Self::Invalid(_) | Self::Variables => {
                write!(out, "<{}>", self.type_name())
            }
        }
    }
}

impl Value<'_> {
    /// The value in an error message. Containers are only named, because they can be very large.
    pub(crate) fn plain(&self) -> String {
        match self {
            Self::Null => "NULL_VALUE".to_owned(),
            Self::Uint(value) => value.to_string(),
            Self::Double(value) => float::general(*value),
            Self::String(text) => text.to_string(),
            Self::Duration(nanos) => gocompat::duration::format(*nanos),
            Self::Timestamp(instant) => instant.to_string(),
            Self::Bool(_) | Self::Int(_) | Self::Type(_) => self.to_string(),
            _ => format!("<{}>", self.type_name()),
        }
    }

    /// The name of the value's type in cel-go, which some error messages reveal.
    pub(crate) fn go_type(&self) -> &str {
        match self {
            Self::Null => "types.Null",
            Self::Bool(_) => "types.Bool",
            Self::Int(_) => "types.Int",
            Self::Uint(_) => "types.Uint",
            Self::Double(_) => "types.Double",
            Self::String(_) => "types.String",
            Self::Bytes(_) => "types.Bytes",
            Self::Duration(_) => "types.Duration",
            Self::Timestamp(_) => "types.Timestamp",
            Self::List(_) => "*types.baseList",
            Self::Map(_) => "*types.baseMap",
            Self::Optional(_) => "*types.Optional",
            Self::Type(_) => "*types.Type",
            Self::Opaque(opaque) => match opaque.library() {
                Library::Ip(_) => "cel.IP",
                Library::Cidr(_) => "cel.CIDR",
                Library::Url(_) => "cel.URL",
                Library::Quantity {
                    computed: false, ..
                } => "cel.Quantity",
                Library::Quantity { .. } => "*cel.Quantity",
                Library::Semver(_) => "cel.Semver",
                Library::Format(_) => "cel.Format",
                Library::Check(..) | Library::Decision(_) => self.type_name(),
            },
            _ => self.type_name(),
        }
    }
}

fn element(value: Result<Value<'_>>) -> String {
    value.unwrap_or_else(Value::Invalid).to_string()
}

fn entries(map: &Map<'_>) -> String {
    let mut entries: Vec<String> = map
        .iter()
        .map(|(key, value)| format!("{key}: {}", element(value)))
        .collect();
    entries.sort();
    format!("{{{}}}", entries.join(", "))
}
