//! The paths that CRDs use to point at a field: `fieldPath` of a validation rule, and selectable fields.

use serde_json::Value;

use crate::unstructured::empty;

/// Why a path leads to no field.
#[derive(Debug, thiserror::Error)]
pub(super) enum PathError {
    #[error("unexpected end of JSON path")]
    End,
    #[error("malformed subscript")]
    Subscript,
    #[error("array notation is not allowed")]
    Brackets,
    #[error("expected [ or . but got: {0}")]
    Unexpected(String),
    #[error("does not refer to a valid field")]
    NoField,
}

/// Resolves a rule's `fieldPath`, such as `.a['b.c']`, to its form in field errors. Returns `None` if it is malformed
/// or leads to no field of `schema`.
#[must_use]
pub fn rule_field_path(schema: &Value, path: &str) -> Option<String> {
    resolve(schema, path, true).ok().map(|(path, _)| path)
}

/// Returns a path in the form of field errors, and the schema that it leads to.
pub(super) fn resolve<'s>(
    mut schema: &'s Value,
    mut rest: &str,
    allows_brackets: bool,
) -> Result<(String, &'s Value), PathError> {
    let mut resolved = String::new();
    while !rest.is_empty() {
        let name = match token(&mut rest)? {
            "." => token(&mut rest)?.to_owned(),
            "[" if allows_brackets => bracketed(&mut rest).ok_or(PathError::Subscript)?,
            "[" => return Err(PathError::Brackets),
            other => return Err(PathError::Unexpected(other.to_owned())),
        };
        if empty(&schema["properties"]) {
            schema = &schema["additionalProperties"];
            resolved.extend(["[", &name, "]"]);
        } else {
            schema = &schema["properties"][&name];
            let dot = if resolved.is_empty() { "" } else { "." };
            resolved.extend([dot, &name]);
        }
        if schema.is_null() {
            return Err(PathError::NoField);
        }
    }
    Ok((resolved, schema))
}

/// Reads a delimiter, or the text up to the next one.
fn token<'a>(rest: &mut &'a str) -> Result<&'a str, PathError> {
    let end = rest.find(['.', '[', ']']).unwrap_or(rest.len()).max(1);
    let (token, after) = rest.split_at_checked(end).ok_or(PathError::End)?;
    *rest = after;
    Ok(token)
}

/// Reads `'name']`.
fn bracketed(rest: &mut &str) -> Option<String> {
    let mut chars = rest.strip_prefix('\'')?.chars();
    let mut name = String::new();
    loop {
        name.push(match chars.next()? {
            '\'' => break,
            '\\' => {
                let at = "abfnrtv'\\".find(chars.next()?)?;
                b"\x07\x08\x0c\n\r\t\x0b'\\"[at].into()
            }
            plain => plain,
        });
    }
    *rest = chars.as_str().strip_prefix(']')?;
    Some(name)
}
