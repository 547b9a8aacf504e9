//! The two types of mutation of a MutatingAdmissionPolicy: `ApplyConfiguration` and `JSONPatch`.

use api::patch::json::Outcome;
use api::schema::{Schema, TypeId, builtin};
use api::unstructured::text;
use api::validate::admission::Role;
use api::{apply, patch, wire};
use serde_json::Value;

use crate::admission::dynamic::Target;
use crate::admission::expression::{Evaluator, Expression, Inputs, Scope};
use crate::cel_budget::Budget;

/// An item of a policy's `mutations`.
#[derive(Debug)]
pub(super) struct Mutation {
    expression: Expression,
    is_json_patch: bool,
}

pub(super) enum MutationError {
    /// This is subject to the failure policy.
    Failed(String),
    /// The result is not an object of its kind, which fails the request in any case.
    Undecodable(String),
}

impl From<String> for MutationError {
    fn from(message: String) -> Self {
        Self::Failed(message)
    }
}

impl Mutation {
    pub(super) fn compile(mutation: &Value, scope: &mut Scope) -> Self {
        let is_json_patch = mutation["patchType"] == "JSONPatch";
        let (role, field) = match is_json_patch {
            true => (Role::JsonPatch, "jsonPatch"),
            false => (Role::ApplyConfiguration, "applyConfiguration"),
        };
        Self {
            expression: scope.compile(role, text(&mutation[field]["expression"])),
            is_json_patch,
        }
    }

    /// Returns the mutated object, which still has to be defaulted.
    pub(super) fn apply(
        &self,
        inputs: Inputs<'_>,
        target: &Target,
    ) -> Result<Value, MutationError> {
        let mut evaluator = Evaluator::new(inputs, Budget::OBJECT);
        let result = evaluator.evaluate(&self.expression);
        let result = result.map_err(|exhausted| exhausted.to_string())?;
        let result = result.map_err(|error| error.to_string())?;
        result
            .check_type_names()
            .map_err(|error| format!("type mismatch: {error}"))?;
        let mut change = result.to_json().map_err(|error| {
            format!("JSONPath valueExpression evaluated to a type that could not marshal to JSON: {error}")
        })?;
        let builtin_type = builtin().kind(&target.kind).map(|id| (builtin(), id));
        if self.is_json_patch {
            return json_patch(inputs.object, change, builtin_type);
        }
        let (Some((schema, id)), Some(fields)) = (
            builtin_type.or(target.resource.schema()),
            change.as_object_mut(),
        ) else {
            let found = result.type_name();
            return Err(format!(
                "unsupported return type from ApplyConfiguration expression: {found}"
            )
            .into());
        };
        fields.insert("apiVersion".to_owned(), target.kind.api_version().into());
        fields.insert("kind".to_owned(), (*target.kind.kind).into());
        let merged = apply::merge_configuration(schema, id, inputs.object, &change);
        Ok(merged.map_err(|error| format!("error applying patch: {error}"))?)
    }
}

/// Applies a list of `JSONPatch` values. The result must decode strictly if it is of a built-in type.
fn json_patch(
    object: &Value,
    mut operations: Value,
    of: Option<(&Schema, TypeId)>,
) -> Result<Value, MutationError> {
    let list = operations.as_array_mut().into_iter().flatten();
    for operation in list.filter_map(Value::as_object_mut) {
        for field in ["op", "path"] {
            operation.entry(field).or_insert_with(|| "".into());
        }
    }
    let patched = match patch::json::apply_conditionally(object, operations.to_string().as_bytes())
    {
        Ok(Outcome::Patched(patched)) => patched,
        // A `test` that does not hold makes the patch conditional.
        Ok(Outcome::TestFailed { .. }) => return Ok(object.clone()),
        Err(error) => return Err(format!("JSON Patch: {error}").into()),
    };
    let Some((schema, id)) = of else {
        return Ok(patched);
    };
    let read = wire::json::read(schema, id, patched.to_string().as_bytes());
    let read = read.map_err(|error| MutationError::Undecodable(error.to_string()))?;
    if !read.problems.is_empty() {
        return Err(MutationError::Undecodable(format!(
            "strict decoding error: {}",
            read.problems.join(", ")
        )));
    }
    Ok(read.value)
}
