//! Applies a JSON patch, a merge patch or a strategic merge patch to an object, and decodes the result.

use api::patch::{self, PatchError};
use api::status::Reason;
use api::status::field::{Error, Path};
use api::unstructured::map;
use api::wire::{DecodeError, Read, json, normalize_strictly};
use serde::de::IgnoredAny;
use serde_json::Value;

use super::PatchType;
use super::go_errors::{self, json_type, undecodable};
use crate::fault::{Result, Status};
use crate::kind;
use crate::request_context::{FieldValidation, RequestContext};
use crate::verb::decode::{self, Expected};

const MANAGED_FIELDS: &str = "managedFields";

/// A parsed patch. It may be applied several times, when a write conflicts.
pub(in crate::verb) struct Document<'a> {
    kind: PatchType,
    body: &'a [u8],
    parsed: Read,
    /// A merge patch with numbers such as `1.0` kept as floats, if it has any. They do not fit an integer field.
    with_floats: Option<Value>,
}

impl<'a> Document<'a> {
    /// Parses a patch that is not an apply configuration.
    pub(in crate::verb) fn parse(kind: PatchType, body: &'a [u8]) -> Result<Self> {
        decode::items::check_json(body)?;
        let parsed = json::read_any(body).map_err(|error| match error {
            // Well-formed JSON has a syntax error only if it is nested too deeply.
            DecodeError::Syntax(too_deep) if serde_json::from_slice::<IgnoredAny>(body).is_ok() => {
                undecodable(too_deep)
            }
            _ => Status::bad_request("invalid JSON patch"),
        })?;
        let is_float = |pair: &[u8]| matches!(pair, [b'0'..=b'9', b'.' | b'e' | b'E']);
        let with_floats = (kind == PatchType::Merge && body.windows(2).any(is_float))
            .then(|| serde_json::from_slice(body).ok().filter(has_float))
            .flatten();
        Ok(Self {
            kind,
            body,
            parsed,
            with_floats,
        })
    }

    /// Returns a merge patch or a strategic one, which changes only the members that it names.
    pub(in crate::verb) fn merged_value(&self) -> Option<&Value> {
        (self.kind != PatchType::Json).then_some(&self.parsed.value)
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
        if ctx.shared.has_short_paths
            && self.kind != PatchType::Json
            && !names.any(|(name, _)| name.contains(MANAGED_FIELDS))
        {
            let apply = || {
                self.apply(ctx, without_managed_fields(object), expected)
                    .ok()
            };
            let quick = self.apply_if_clean(ctx, object, expected);
            debug_assert!(
                quick.is_none() || is_same_update(ctx, quick.clone(), apply()),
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
    /// the object is of a built-in kind and there is nothing to report: [`Document::apply`] words every failure.
    fn apply_if_clean(
        &self,
        ctx: &RequestContext,
        object: &Value,
        expected: &Expected<'_>,
    ) -> Option<Value> {
        let ((schema, id), patch) = (expected.schema, &self.parsed.value);
        ctx.field_validation().ok()?;
        if decode::is_custom(ctx)
            || !self.parsed.problems.is_empty()
            || !patch.is_object()
            || self.with_floats.is_some()
        {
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
        // The stored spec is already canonical and defaulted, and is most of a pod.
        let skips_spec = ctx.info.subresource == "status"
            && kind::of(&ctx.endpoint).has_independent_spec
            && map(patch).all(|(name, _)| {
                matches!(name.as_str(), "apiVersion" | "kind" | "metadata" | "status")
            });
        let spec = new.get_mut("spec").filter(|_| skips_spec).map(Value::take);
        if !normalize_strictly(schema, id, &mut new).ok()? {
            return None;
        }
        decode::default(ctx, expected, &mut new).ok()?;
        if let Some(spec) = spec {
            new["spec"] = spec;
        }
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
        let with_floats = self
            .with_floats
            .as_ref()
            .filter(|_| !decode::is_custom(ctx));
        let patch = with_floats.unwrap_or(&self.parsed.value);
        // A controller must be able to write the status of any object.
        let before = ctx
            .part
            .is_none()
            .then(|| api::wire::items::in_tree(&object));
        let patched = match (self.kind, patch) {
            (PatchType::Json, _) => {
                if is_checked {
                    problems = go_errors::check_operations(patch, problems)?;
                }
                let operations = patch.as_array().map_or(0, Vec::len);
                crate::blocking::for_objects(operations, || patch::json::apply(&object, self.body))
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
        if self.kind == PatchType::Json && copies(patch) {
            decode::items::check_json(&bytes)?;
        }
        if let Some(before) = before.filter(|_| bytes.len() > decode::items::MAX_ITEMS) {
            decode::items::check_growth(before, &patched)?;
        }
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

/// A write of the status ignores the spec, of which it may have only an excerpt.
fn is_same_update(ctx: &RequestContext, mut one: Option<Value>, mut other: Option<Value>) -> bool {
    if ctx.info.subresource == "status" {
        for object in one.iter_mut().chain(&mut other) {
            object["spec"] = Value::Null;
        }
    }
    one == other
}

fn copies(patch: &Value) -> bool {
    patch
        .as_array()
        .into_iter()
        .flatten()
        .any(|it| it["op"] == "copy")
}

fn has_float(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.iter().any(has_float),
        Value::Object(fields) => fields.values().any(has_float),
        value => value.is_f64(),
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

fn status_of(error: &PatchError) -> Status {
    let text = error.to_string();
    match error {
        PatchError::Malformed(_) => Status::bad_request(text),
        PatchError::TooLarge(_) => Status::request_entity_too_large(text),
        PatchError::Unfit(_) => Status::generic(422, "", "", "", "", &text, 0),
        PatchError::Failed(_) => Status::failure(Reason::Unknown, text),
    }
}

#[cfg(test)]
mod tests;
