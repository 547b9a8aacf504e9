//! Applies a JSON patch, a merge patch or a strategic merge patch to an object, and decodes the result.

use api::patch::{self, PatchError};
use api::status::Reason;
use api::status::field::{Error, Path};
use api::validate::tree::map;
use api::wire::{Read, json, normalize_strictly};
use serde_json::Value;

use super::PatchType;
use super::go_errors::{self, json_type};
use crate::fault::{Result, Status};
use crate::request_context::{FieldValidation, RequestContext};
use crate::verb::decode::{self, Expected};

const MANAGED_FIELDS: &str = "managedFields";

/// A parsed patch. It may be applied several times, when a write conflicts.
pub(in crate::verb) struct Document<'a> {
    kind: PatchType,
    body: &'a [u8],
    parsed: Read,
}

impl<'a> Document<'a> {
    /// Parses a patch that is not an apply configuration.
    pub(in crate::verb) fn parse(kind: PatchType, body: &'a [u8]) -> Result<Self> {
        decode::items::check_json(body)?;
        let parsed = json::read_any(body).map_err(|error| match error.to_string() {
            too_deep if too_deep.contains("depth") || too_deep.contains("deep") => {
                Status::bad_request(format!("error decoding patch: {too_deep}"))
            }
            _ => Status::bad_request("invalid JSON patch"),
        })?;
        Ok(Self { kind, body, parsed })
    }

    /// As [`Document::apply`], for a result whose `managedFields` are then taken from `object`. Unless the patch
    /// mentions them they are left out, since they are half of a pod.
    pub(in crate::verb) fn apply_for_update(
        &self,
        ctx: &RequestContext,
        object: &Value,
        expected: &Expected<'_>,
    ) -> Result<Value> {
        let mut names = map(&self.parsed.value["metadata"]);
        if self.kind != PatchType::Json && !names.any(|(name, _)| name.contains(MANAGED_FIELDS)) {
            let apply = || {
                self.apply(ctx, without_managed_fields(object), expected)
                    .ok()
            };
            let quick = self.apply_if_clean(ctx, object, expected);
            debug_assert!(
                quick.is_none() || quick == apply(),
                "normalizing differs from decoding"
            );
            if let Some(new) = quick.or_else(apply) {
                return Ok(new);
            }
        }
        // An error may quote the whole object.
        self.apply(ctx, object.clone(), expected)
    }

    /// As [`Document::apply`] without `managedFields`, and without printing and decoding the result. `None` unless
    /// the object is of a built-in kind and there is nothing to report.
    fn apply_if_clean(
        &self,
        ctx: &RequestContext,
        object: &Value,
        expected: &Expected<'_>,
    ) -> Option<Value> {
        let ((schema, id), patch) = (expected.schema, &self.parsed.value);
        ctx.field_validation().ok()?;
        if decode::is_custom(ctx) || !self.parsed.problems.is_empty() || !patch.is_object() {
            return None;
        }
        let object = without_managed_fields(object);
        let mut new = match self.kind {
            PatchType::Strategic => {
                patch::strategic::apply_owned(schema, id, object, patch).ok()?
            }
            _ => patch::merge::apply(object, patch.clone())
                .ok()
                .filter(|new| decode::patched_kind_error(new, &expected.kind).is_none())?,
        };
        if !normalize_strictly(schema, id, &mut new).ok()? {
            return None;
        }
        decode::default(ctx, expected, &mut new).ok()?;
        decode::name(&mut new, &expected.kind);
        Some(new)
    }

    /// Returns the patched object, decoded and defaulted.
    pub(in crate::verb) fn apply(
        &self,
        ctx: &RequestContext,
        object: Value,
        expected: &Expected<'_>,
    ) -> Result<Value> {
        let (schema, id) = expected.schema;
        let validation = ctx.field_validation()?;
        let is_checked = validation != FieldValidation::Ignore;
        let mut problems = self.parsed.problems.clone();
        let patch = &self.parsed.value;
        let patched = match (self.kind, patch) {
            (PatchType::Json, _) => {
                if is_checked {
                    problems = go_errors::check_operations(patch, problems).map_err(undecodable)?;
                }
                patch::json::apply(&object, self.body)
            }
            (PatchType::Strategic, Value::Null) => Ok(object),
            (PatchType::Strategic, Value::Object(_)) => {
                patch::strategic::apply_owned(schema, id, object, patch)
            }
            (PatchType::Strategic, _) => return Err(Status::bad_request(not_an_object(patch))),
            (_, Value::Object(_)) => patch::merge::apply(object, patch.clone()),
            _ if is_checked && !patch.is_null() => return Err(undecodable(not_an_object(patch))),
            _ => return Err(Status::bad_request("Invalid JSON Patch")),
        };
        let patched = patched.map_err(|error| status_of(&error))?;
        let is_strategic = self.kind == PatchType::Strategic;
        if !is_strategic
            && !decode::is_custom(ctx)
            && let Some(why) = decode::patched_kind_error(&patched, &expected.kind)
        {
            return Err(self.invalid(&patched, why));
        }
        let bytes = serde_json::to_vec(&patched).map_err(Status::internal)?;
        let read = json::read(schema, id, &bytes).map_err(|error| {
            let why = error.to_string();
            match is_strategic {
                true => self.invalid(&patched, go_errors::conversion(schema, id, &patched, why)),
                false => self.invalid(&patched, why),
            }
        })?;
        problems.extend(read.problems);
        match validation {
            FieldValidation::Strict if !problems.is_empty() => {
                let why = format!("strict decoding error: {}", problems.join(", "));
                return Err(self.invalid(&patched, why));
            }
            FieldValidation::Warn => problems.into_iter().for_each(|problem| ctx.warn(problem)),
            _ => {}
        }
        if decode::is_custom(ctx) {
            decode::check_patched_custom(&patched, &expected.kind)?;
        }
        let mut new = read.value;
        crate::verb::managed_fields::keep_reset(ctx, &patched["metadata"], &mut new);
        decode::default(ctx, expected, &mut new)?;
        decode::name(&mut new, &expected.kind);
        Ok(new)
    }

    /// The error for a result that cannot be decoded. It shows a strategic patch, and the result of any other.
    fn invalid(&self, patched: &Value, why: String) -> Status {
        let shown = match self.kind {
            PatchType::Strategic => go_errors::format(&self.parsed.value),
            _ => patched.to_string(),
        };
        Status::invalid(
            "",
            "",
            "",
            &[Error::invalid(&Path::new("patch"), shown, why)],
        )
    }
}

fn without_managed_fields(object: &Value) -> Value {
    let copy = |(name, value): (&String, &Value)| {
        let copy = match value {
            Value::Object(metadata) if name == "metadata" => {
                let kept = metadata.iter().filter(|(name, _)| *name != MANAGED_FIELDS);
                kept.map(|(name, value)| (name.clone(), value.clone()))
                    .collect()
            }
            value => value.clone(),
        };
        (name.clone(), copy)
    };
    map(object).map(copy).collect()
}

fn not_an_object(patch: &Value) -> String {
    let found = json_type(patch);
    format!("json: cannot unmarshal {found} into Go value of type map[string]interface {{}}")
}

fn undecodable(why: String) -> Status {
    Status::bad_request(format!("error decoding patch: {why}"))
}

fn status_of(error: &PatchError) -> Status {
    let text = error.to_string();
    match error {
        PatchError::Malformed(_) => Status::bad_request(text),
        PatchError::TooLarge(_) => Status::request_entity_too_large(text),
        PatchError::Unfit(_) => Status::generic(422, "", "", "", "", &text, 0),
        PatchError::Failed(_) => Status::failure(Reason::Unknown, text),
    }
}
