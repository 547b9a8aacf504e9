//! The texts of kube-apiserver's errors about patches, which name Go's types.

use api::schema::{Schema, Shape, TypeId};
use api::unstructured::map;
use serde_json::Value;

use crate::fault::Status;

/// The type of a value as Go's JSON decoder names it.
pub(in crate::verb) fn json_type(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "bool",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    }
}

/// Formats a value as Go's `%v` does.
pub(super) fn format(value: &Value) -> String {
    match value {
        Value::Null => "<nil>".to_owned(),
        Value::String(text) => text.clone(),
        Value::Array(items) => {
            let items: Vec<String> = items.iter().map(format).collect();
            format!("[{}]", items.join(" "))
        }
        Value::Object(fields) => {
            let entry = |(key, value): (&String, &Value)| format!("{key}:{}", format(value));
            let entries: Vec<String> = fields.iter().map(entry).collect();
            format!("map[{}]", entries.join(" "))
        }
        Value::Bool(_) | Value::Number(_) => value.to_string(),
    }
}

/// The error for a patch that cannot be decoded.
pub(super) fn undecodable(why: String) -> Status {
    Status::bad_request(format!("error decoding patch: {why}"))
}

/// Checks the structure of a JSON patch. Returns its unknown fields together with its duplicate ones.
pub(super) fn check_operations(
    patch: &Value,
    duplicates: Vec<String>,
) -> Result<Vec<String>, Status> {
    let mismatch = |value: &Value, into: &str| {
        undecodable(format!(
            "json: cannot unmarshal {} into Go {into}",
            json_type(value)
        ))
    };
    let operations = match patch {
        Value::Null => return Ok(Vec::new()),
        Value::Array(operations) => operations,
        _ => return Err(mismatch(patch, "value of type []handlers.jsonPatchOp")),
    };
    let mut problems = Vec::new();
    for (at, operation) in operations.iter().enumerate() {
        if !operation.is_object() && !operation.is_null() {
            return Err(mismatch(operation, "value of type handlers.jsonPatchOp"));
        }
        for (field, value) in map(operation) {
            match (field.as_str(), value) {
                ("value", _) | ("op" | "path" | "from", Value::String(_) | Value::Null) => {}
                ("op" | "path" | "from", _) => {
                    let into = format!("struct field jsonPatchOp.{field} of type string");
                    return Err(mismatch(value, &into));
                }
                _ => problems.push(format!("unknown field {:?}", format!("[{at}].{field}"))),
            }
        }
    }
    let all = problems.into_iter().chain(duplicates);
    Ok(all.map(|problem| format!("json patch {problem}")).collect())
}

/// Rewords the error of decoding an object as that of converting it from an unstructured one.
pub(in crate::verb) fn conversion(
    schema: &Schema,
    id: TypeId,
    object: &Value,
    error: String,
) -> String {
    match first_mismatch(schema, &Shape::Object(id), object) {
        Some(mismatch) => mismatch,
        None if error.contains("base64") => format!("error decoding from json: {error}"),
        None => error,
    }
}

fn first_mismatch(schema: &Schema, shape: &Shape, value: &Value) -> Option<String> {
    let kind = match value {
        Value::Null => return None,
        Value::Bool(_) => "bool",
        Value::Number(number) if number.is_f64() => "float64",
        Value::Number(_) => "int64",
        Value::String(_) => "string",
        Value::Array(_) => "slice",
        Value::Object(_) => "map",
    };
    let unrecognized = |wanted: &str| Some(format!("unrecognized type: {wanted}"));
    match (shape, value) {
        (Shape::Object(id), Value::Object(fields)) => schema
            .get(*id)
            .fields
            .iter()
            .find_map(|it| first_mismatch(schema, &it.slot.shape, fields.get(&*it.json)?)),
        (Shape::Map(of), Value::Object(entries)) => entries
            .values()
            .find_map(|it| first_mismatch(schema, &of.value.shape, it)),
        (Shape::List(of), Value::Array(items)) => items
            .iter()
            .find_map(|it| first_mismatch(schema, &of.item.shape, it)),
        (Shape::Object(_), _) => Some(format!("cannot restore struct from: {kind}")),
        (Shape::Map(_), _) => Some(format!("cannot restore map from {kind}")),
        (Shape::String | Shape::Bytes, Value::String(_)) | (Shape::Bool, Value::Bool(_)) => None,
        (Shape::List(_) | Shape::Bytes, _) => Some(format!("cannot restore slice from {kind}")),
        (Shape::String, _) if kind == "int64" => Some("cannot convert int64 to string".to_owned()),
        (Shape::String, _) => unrecognized("string"),
        (Shape::Bool, _) => unrecognized("bool"),
        (Shape::Int32, _) if kind == "float64" => {
            Some("cannot convert float64 to int32".to_owned())
        }
        (Shape::Int64, _) if kind == "float64" => {
            Some("cannot convert float64 to int64".to_owned())
        }
        (Shape::Time | Shape::MicroTime, _) if kind != "string" => Some(format!(
            "json: cannot unmarshal {} into Go value of type string",
            json_type(value)
        )),
        (Shape::Int32, _) if kind != "int64" => unrecognized("int32"),
        (Shape::Int64, _) if kind != "int64" => unrecognized("int64"),
        _ => None,
    }
}
