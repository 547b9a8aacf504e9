//! Decodes the object in a request body, and applies `fieldValidation` to unknown and duplicate fields.

pub(super) mod items;
mod kind;

use api::schema::{Gvk, Schema, TypeId, builtin};
use api::wire::{self, DecodeError, Read, envelope};
use bytes::Bytes;
use http::header::CONTENT_TYPE;
use serde_json::Value;

pub(super) use self::kind::{check_patched_custom, patched_kind_error};
use crate::chain::media::Encoding;
use crate::fault::{Result, Status};
pub(crate) use crate::object::set_kind as name;
use crate::registry::ServedResource;
use crate::request_context::{FieldValidation, RequestContext};
use crate::response::MEDIA;

/// The kind and schema that a request body must have.
#[derive(Debug, Clone)]
pub struct Expected<'a> {
    /// The kind to assume if the body names none.
    pub kind: Gvk,
    /// Its schema, and the type in it.
    pub schema: (&'a Schema, TypeId),
}

impl<'a> Expected<'a> {
    /// The kind of the addressed resource, or `Scale` for its `scale` subresource.
    pub(super) fn of(ctx: &'a RequestContext) -> Result<Self> {
        match ctx.info.subresource.as_str() {
            "scale" => Self::builtin(Gvk::new("autoscaling", "v1", "Scale")),
            "token" => Self::builtin(Gvk::new("authentication.k8s.io", "v1", "TokenRequest")),
            _ => Ok(Self {
                kind: ctx.endpoint.gvk(),
                schema: ctx.schema()?,
            }),
        }
    }

    /// A built-in kind.
    pub(super) fn builtin(kind: Gvk) -> Result<Self> {
        let id = builtin().kind(&kind).ok_or_else(Status::no_such_resource)?;
        Ok(Self {
            kind,
            schema: (builtin(), id),
        })
    }
}

/// Returns the encoding of the request body.
///
/// # Errors
/// The media type is unsupported.
pub fn encoding(ctx: &RequestContext) -> Result<Encoding> {
    let header = ctx
        .headers
        .get(CONTENT_TYPE)
        .and_then(|value| value.to_str().ok())
        .unwrap_or_default();
    let media = header
        .split(';')
        .next()
        .unwrap_or_default()
        .trim()
        .to_ascii_lowercase();
    if media.is_empty() {
        return Ok(Encoding::Json);
    }
    // Custom objects have no protobuf form; their options and scales have.
    let is_body_custom = is_custom(ctx) && matches!(ctx.info.verb, "create" | "update");
    match Encoding::of(&media) {
        Some(Encoding::Protobuf) if is_body_custom => {
            Err(Status::unsupported_media_type(&MEDIA[..2]))
        }
        Some(encoding) => Ok(encoding),
        None => Err(Status::unsupported_media_type(&MEDIA)),
    }
}

/// Decodes and defaults a request body. The result is canonical, with `apiVersion` and `kind`.
///
/// # Errors
/// The body is not an object, or is of another kind than `expected`. Unknown fields are an error or a warning, as
/// `fieldValidation` selects.
pub(crate) fn object(
    ctx: &RequestContext,
    bytes: &Bytes,
    expected: &Expected<'_>,
) -> Result<Value> {
    let encoding = encoding(ctx)?;
    items::check_body(encoding, expected.schema, bytes)?;
    let read = without_defaults(encoding, bytes, expected);
    let is_custom = is_custom(ctx);
    let declared = match &read {
        // Otherwise the kind may be spelled in another case, or be of another type.
        Ok(read) if encoding == Encoding::Json && !is_custom && read.problems.is_empty() => {
            kind::of_tree(&read.value)
        }
        _ => kind::declared(encoding, bytes),
    };
    let declared = declared.map_err(|error| kind::unrecognized(&expected.kind, error, bytes))?;
    if !is_custom {
        kind::check_builtin(declared.clone(), &expected.kind, bytes)?;
    } else if declared.kind.is_empty() {
        let error = kind::missing(bytes);
        return Err(match ctx.field_validation()? {
            FieldValidation::Ignore => bad_request(expected, &error),
            _ => kind::unrecognized(&expected.kind, error, bytes),
        });
    }
    let Read {
        mut value,
        problems,
    } = read?;
    apply_field_validation(ctx, expected, problems)?;
    if is_custom {
        kind::check_custom(&declared, &expected.kind, crate::object::name(&value))?;
    }
    default(ctx, expected, &mut value)?;
    name(&mut value, &expected.kind);
    crate::audit::request_object(&value);
    Ok(value)
}

/// Whether the object of a body has labels before it is defaulted.
pub(super) fn has_labels(ctx: &RequestContext, bytes: &Bytes) -> Result<bool> {
    let sent = without_defaults(encoding(ctx)?, bytes, &Expected::of(ctx)?)?.value;
    Ok(sent["metadata"]["labels"]
        .as_object()
        .is_some_and(|it| !it.is_empty()))
}

fn without_defaults(encoding: Encoding, bytes: &Bytes, expected: &Expected<'_>) -> Result<Read> {
    let (schema, id) = expected.schema;
    let read = match encoding {
        Encoding::Json => wire::json::read(schema, id, bytes),
        Encoding::Yaml => wire::yaml::read(schema, id, bytes),
        Encoding::Protobuf => protobuf(schema, id, bytes),
    };
    read.map_err(|error| bad_request(expected, &error))
}

/// Whether the body of the request is a custom resource.
pub(super) fn is_custom(ctx: &RequestContext) -> bool {
    ctx.endpoint.custom.is_some() && ctx.info.subresource != "scale"
}

/// Returns the metadata of a text body that mentions `managedFields`, not made canonical; otherwise null.
pub(super) fn metadata_as_sent(ctx: &RequestContext, bytes: &[u8]) -> Value {
    let mentions = || std::str::from_utf8(bytes).is_ok_and(|text| text.contains("managedFields"));
    let read = match encoding(ctx) {
        Ok(Encoding::Json) if mentions() => wire::json::read_any(bytes).ok(),
        Ok(Encoding::Yaml) if mentions() => wire::yaml::read_any(bytes).ok(),
        _ => None,
    };
    read.map(|read| read.value["metadata"].clone())
        .unwrap_or_default()
}

/// Fills in default values.
///
/// # Errors
/// The defaults exceed their limit, or a value has the wrong type, which cannot happen for a freshly decoded object.
pub fn default(ctx: &RequestContext, expected: &Expected<'_>, value: &mut Value) -> Result<()> {
    default_for(&ctx.endpoint, expected, value)
}

/// Fills in the default values of an object of a resource, or of one of its subresources.
pub(super) fn default_for(
    endpoint: &ServedResource,
    expected: &Expected<'_>,
    value: &mut Value,
) -> Result<()> {
    let (schema, id) = expected.schema;
    if let Some(custom) = &endpoint.custom
        && custom.id == id
        && std::ptr::eq(schema, &raw const custom.schema)
    {
        return Ok(api::crd::defaults(schema, id, value)?);
    }
    api::defaults::apply_to_request(id, value);
    let is_main_resource = endpoint.resource.type_id == Some(id);
    if is_main_resource {
        (crate::kind::of(endpoint).decoded)(value);
    }
    wire::normalize(schema, id, value)
        .and_then(|()| match is_main_resource {
            true => endpoint.fill(value),
            false => Ok(()),
        })
        .map_err(|error| bad_request(expected, &error))
}

/// Rejects, warns of or ignores unknown and duplicate fields, as `fieldValidation` selects.
///
/// # Errors
/// There are such fields and `fieldValidation` is `Strict`.
pub(crate) fn apply_field_validation(
    ctx: &RequestContext,
    expected: &Expected<'_>,
    problems: Vec<String>,
) -> Result<()> {
    if problems.is_empty() {
        return Ok(());
    }
    match ctx.field_validation()? {
        FieldValidation::Ignore => {}
        FieldValidation::Warn => problems.iter().for_each(|problem| warn(ctx, problem)),
        FieldValidation::Strict => {
            let error =
                DecodeError::Value(format!("strict decoding error: {}", problems.join(", ")));
            return Err(bad_request(expected, &error));
        }
    }
    Ok(())
}

/// Warns of an unknown or duplicate field. The YAML decoder reports all duplicates at once, one per line.
pub(super) fn warn(ctx: &RequestContext, problem: &str) {
    match problem.strip_prefix("yaml: unmarshal errors:\n") {
        Some(lines) => lines.lines().for_each(|line| ctx.warn(line.trim())),
        None => ctx.warn(problem),
    }
}

/// Builds the error for a body that cannot be decoded as the expected kind.
pub fn bad_request(expected: &Expected<'_>, error: &DecodeError) -> Status {
    let kind = &expected.kind;
    Status::bad_request(format!(
        "{} in version {:?} cannot be handled as a {}: {error}",
        kind.kind, kind.version, kind.kind
    ))
}

fn protobuf(schema: &Schema, id: TypeId, bytes: &[u8]) -> std::result::Result<Read, DecodeError> {
    let envelope = envelope::split(bytes)?;
    if envelope.content_type == "application/json" {
        return wire::json::read(schema, id, envelope.raw);
    }
    Ok(Read {
        value: wire::protobuf::read(schema, id, envelope.raw)?,
        problems: Vec::new(),
    })
}

/// Decodes options from a request body, with any `apiVersion`.
///
/// # Errors
/// The body is not a valid options object.
pub fn options(ctx: &RequestContext, bytes: &Bytes, expected: &Expected<'_>) -> Result<Value> {
    let (schema, id) = expected.schema;
    let encoding = encoding(ctx)?;
    items::check_body(encoding, expected.schema, bytes)?;
    let declared = kind::declared(encoding, bytes);
    let declared = declared.map_err(|error| Status::bad_request(error.to_string()))?;
    kind::check_options(declared, &expected.kind)?;
    let read = match encoding {
        Encoding::Json => wire::json::read(schema, id, bytes),
        Encoding::Yaml => wire::yaml::read(schema, id, bytes),
        Encoding::Protobuf => protobuf(schema, id, bytes),
    };
    Ok(read
        .map_err(|error| Status::bad_request(error.to_string()))?
        .value)
}
