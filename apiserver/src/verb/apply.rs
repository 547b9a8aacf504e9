//! Server-side apply: a PATCH with the fields that a field manager wants the object to have.

use api::apply::Versions;
use api::status::Reason;
use serde_json::{Map, Value};

use super::decode::{self, Expected};
use super::managed_fields;
use super::patch::go_errors;
use crate::fault::{Result, Status};
use crate::object;
use crate::request_context::{FieldValidation, RequestContext};

const CONVERTING: &str = "error converting YAML to JSON";

/// A parsed apply configuration.
pub(super) struct Configuration {
    fields: Value,
    /// The report of its duplicate keys, if it has any.
    duplicates: Option<String>,
}

impl Configuration {
    pub(super) fn parse(body: &[u8]) -> Result<Self> {
        let read = api::wire::yaml::read_any(body).map_err(|error| {
            Status::bad_request(match body.trim_ascii_start().starts_with(b"{") {
                true => format!("error decoding patch: {CONVERTING}: {error}"),
                false => format!("error encoding patch: {error}"),
            })
        })?;
        decode::items::check(api::wire::items::in_tree(&read.value))?;
        let fields = match read.value {
            Value::Null => Value::Object(Map::new()),
            fields @ Value::Object(_) => fields,
            other => {
                return Err(Status::bad_request(format!(
                    "error decoding patch: error unmarshaling JSON: while decoding JSON: json: cannot unmarshal {} \
                     into Go value of type map[string]interface {{}}",
                    go_errors::json_type(&other)
                )));
            }
        };
        let duplicates = read.problems.into_iter().next();
        Ok(Self { fields, duplicates })
    }

    /// Returns the live object, or a new one, with these fields and its `managedFields`.
    pub(super) fn apply(
        &self,
        ctx: &RequestContext,
        converted: Option<&dyn Versions>,
        live: Option<&Value>,
        expected: &Expected<'_>,
    ) -> Result<Value> {
        let mut new =
            managed_fields::applied(ctx, converted, live, &self.fields, ctx.query.flag("force"))?;
        if let Some(live) = live.filter(|_| ctx.part.is_none()) {
            decode::items::check_growth(api::wire::items::in_tree(live), &new)?;
        }
        let (schema, id) = expected.schema;
        api::wire::normalize(schema, id, &mut new)
            .map_err(|error| self.unconvertible(expected, error.to_string()))?;
        match decode::is_custom(ctx) {
            true => api::crd::defaults_keeping_nulls(schema, id, &mut new)?,
            false => decode::default(ctx, expected, &mut new)?,
        }
        decode::name(&mut new, &expected.kind);
        match (&self.duplicates, ctx.field_validation()?) {
            (Some(report), FieldValidation::Strict) => {
                let why = format!("error strict decoding patch: {CONVERTING}: {report}");
                return Err(Status::bad_request(why));
            }
            (Some(report), FieldValidation::Warn) => decode::warn(ctx, report),
            _ => {}
        }
        let uid = object::metadata_str(&new, "uid");
        if live.is_none() && !uid.is_empty() {
            let why = format!(
                "uid mismatch: the provided object specified uid {uid}, and no existing object was found"
            );
            let (group, plural) = (&ctx.endpoint.group, &ctx.endpoint.plural);
            return Err(Status::conflict(group, plural, &ctx.info.name, why));
        }
        Ok(new)
    }

    /// The error for a value that has the right JSON type, but not the right format.
    fn unconvertible(&self, expected: &Expected<'_>, error: String) -> Status {
        let (schema, id) = expected.schema;
        let why = go_errors::conversion(schema, id, &self.fields, error);
        let (namespace, name) = (object::namespace(&self.fields), object::name(&self.fields));
        let kind = &expected.kind;
        let kind = format!("{}/{}, Kind={}", kind.group, kind.version, kind.kind);
        let message = format!(
            "failed to convert new object ({namespace}/{name}; {kind}) to proper version: unable to convert \
             unstructured object to {kind}: {why}"
        );
        Status::failure(Reason::Unknown, message)
    }
}
