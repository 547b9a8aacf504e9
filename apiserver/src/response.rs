//! HTTP responses: objects, lists and error statuses in the form and encoding that the client accepts.

mod items;
mod layout;
mod list;
mod scale;

use api::columns::{self, Include};
use api::status::Reason;
use api::wire::envelope;
use bytes::Bytes;
use futures::stream::BoxStream;
use http::Response;
use serde_json::Value;

pub(crate) use self::list::Remainder;
use crate::cache::encodings::{Encodings, Framing};
use crate::cache::{Cache, Decompressor, Entry, Object};
use crate::chain::budget::Held;
use crate::chain::joined;
use crate::chain::media::{self, Accepted, Encoding, Form};
pub use crate::chain::reply::bytes;
use crate::chain::reply::with;
pub(crate) use crate::chain::reply::{MEDIA, encoded, partial};
use crate::fault::{Result, Status};
use crate::registry::ServedResource;
use crate::request_context::RequestContext;
use crate::serve::Body;
use crate::storage::encoding::seal;

/// The objects of a collection at one revision. They are unpacked only when they are sent.
#[derive(Debug, Default)]
pub(crate) struct Page {
    /// By ascending key.
    pub(crate) items: Vec<Object>,
    pub(crate) revision: i64,
    /// The continue token; empty if the list is complete.
    pub(crate) next: String,
    /// The `remainingItemCount`, if it is known.
    pub(crate) remaining: Option<usize>,
    /// The share of the list memory budget for the items that were read from the store. It is kept as long as they are.
    pub(crate) held: Option<Held>,
}

/// Pages that are read on demand.
pub(crate) type Pages = BoxStream<'static, Result<Page>>;

/// Builds a streaming response, for a watch.
#[must_use]
pub fn stream(encoding: Encoding, body: Body) -> Response<Body> {
    let media = match encoding {
        Encoding::Json => "application/json",
        Encoding::Yaml => "application/yaml",
        Encoding::Protobuf => "application/vnd.kubernetes.protobuf;stream=watch",
    };
    with(200, media, body)
}

/// Builds the response for one object, in the form and encoding that the request accepts.
///
/// # Errors
/// The object cannot be represented in that form.
pub(crate) fn object(ctx: &RequestContext, code: u16, object: &Value) -> Result<Response<Body>> {
    let Accepted { encoding, form, .. } = ctx.accepted;
    Ok(match form {
        Form::Plain => encoded(code, encoding, object),
        Form::Metadata(version) => {
            check_metadata_kind(ctx, false)?;
            encoded(code, encoding, &partial(object, version))
        }
        Form::Table(version) if ctx.info.subresource == "scale" => {
            let options = table_options(ctx, version, true)?;
            encoded(
                code,
                encoding,
                &scale::table(object, ctx.endpoint.custom.is_some(), options),
            )
        }
        Form::Table(version) => {
            let table = table(
                ctx,
                std::slice::from_ref(object),
                version,
                &object["metadata"],
                true,
            )?;
            encoded(code, encoding, &table)
        }
    })
}

/// As [`object`], for an object that the request has stored. Reuses the JSON that was made for the watch cache.
pub(crate) fn written(
    cache: &Cache,
    ctx: &RequestContext,
    code: u16,
    written: &Value,
) -> Result<Response<Body>> {
    let endpoint = &ctx.endpoint;
    let is_plain = (ctx.accepted.encoding, ctx.accepted.form) == (Encoding::Json, Form::Plain);
    let text = |field| crate::object::metadata_str(written, field);
    if is_plain
        && endpoint.shows_bytes()
        && !ctx.query.is_dry_run()
        && let Ok(revision) = text("resourceVersion").parse()
        && let rest = endpoint.rest(text("namespace"), text("name"))
        && let Some(json) = cache.written_json(&endpoint.folder, &rest, revision)
    {
        let body = [&endpoint.head[..], &json[1..], b"\n"].concat();
        return Ok(bytes(code, "application/json", body));
    }
    object(ctx, code, written)
}

/// Builds the response for a cached object, reusing its bytes if the client accepts them unchanged.
///
/// # Errors
/// It cannot be decoded, or has no such form.
pub(crate) fn entry(ctx: &RequestContext, entry: &Entry) -> Result<Response<Body>> {
    check(&ctx.endpoint, ctx.accepted.form, entry)?;
    let is_plain = (ctx.accepted.encoding, ctx.accepted.form) == (Encoding::Json, Form::Plain);
    if is_plain && ctx.endpoint.shows_bytes() {
        let mut out = Vec::with_capacity(ctx.endpoint.head.len() + entry.size());
        entry
            .write_json(&ctx.endpoint.head, &mut out)
            .map_err(Status::internal)?;
        out.push(b'\n');
        return Ok(bytes(200, "application/json", out));
    }
    if let (Encoding::Json, Form::Metadata(version)) = (ctx.accepted.encoding, ctx.accepted.form) {
        check_metadata_kind(ctx, false)?;
        if can_copy_metadata(&ctx.endpoint) {
            let mut out = Vec::new();
            write_partial(version, &mut out, |out| entry.write_metadata(out));
            out.push(b'\n');
            return Ok(bytes(200, "application/json", out));
        }
    }
    match cached_protobuf(&ctx.endpoint, ctx.accepted, &ctx.shared.encodings, entry) {
        Some(sealed) => Ok(bytes(200, Encoding::Protobuf.media_type(), sealed)),
        None => object(ctx, 200, &tree(&ctx.endpoint, entry)?),
    }
}

/// Whether a request accepts whole objects in protobuf, in the version that they are cached in.
pub(crate) fn is_cached_protobuf(endpoint: &ServedResource, accepted: Accepted) -> bool {
    (accepted.encoding, accepted.form) == (Encoding::Protobuf, Form::Plain)
        && endpoint.custom.is_none()
        && endpoint.shows_bytes()
}

/// An object in its protobuf envelope, if the request accepts that and it can be shared with other requests.
pub(crate) fn cached_protobuf(
    endpoint: &ServedResource,
    accepted: Accepted,
    encodings: &Encodings,
    entry: &Entry,
) -> Option<Bytes> {
    if !is_cached_protobuf(endpoint, accepted) {
        return None;
    }
    let encode = || seal(&tree(endpoint, entry).map_err(drop)?).map_err(drop);
    encodings
        .get_or_encode(
            &endpoint.folder,
            entry.bare.as_ref().ok().as_slice(),
            Framing::Envelope,
            encode,
        )
        .ok()
}

/// Builds the response from the protobuf message that is cached with an object, if the request accepts that.
pub(crate) fn from_message(ctx: &RequestContext, object: &Object) -> Option<Response<Body>> {
    if !is_cached_protobuf(&ctx.endpoint, ctx.accepted) {
        return None;
    }
    let mut message = Vec::new();
    object.write_protobuf(&mut Decompressor::default(), &mut message)?;
    let body = envelope::join(&ctx.endpoint.api_version(), &ctx.endpoint.kind, &message);
    Some(bytes(200, Encoding::Protobuf.media_type(), body))
}

/// Whether a resource's PartialObjectMetadata has exactly the cached metadata.
pub(crate) fn can_copy_metadata(endpoint: &ServedResource) -> bool {
    // `partial` removes annotations from these.
    endpoint.shows_bytes() && !matches!(&*endpoint.kind, "DaemonSet" | "HorizontalPodAutoscaler")
}

/// Appends a PartialObjectMetadata in JSON.
pub(crate) fn write_partial(
    version: &str,
    out: &mut Vec<u8>,
    write_metadata: impl FnOnce(&mut Vec<u8>),
) {
    out.extend_from_slice(b"{\"apiVersion\":\"meta.k8s.io/");
    out.extend_from_slice(version.as_bytes());
    out.extend_from_slice(b"\",\"kind\":\"PartialObjectMetadata\",\"metadata\":");
    write_metadata(out);
    out.push(b'}');
}

/// Decodes a cached object and presents it as the given resource's version.
///
/// # Errors
/// It cannot be decoded.
pub(crate) fn tree(endpoint: &ServedResource, entry: &Entry) -> Result<Value> {
    let mut object = entry.tree().map_err(Status::internal)?;
    endpoint.present(&mut object);
    Ok(object)
}

/// Checks that an object of the cache can be served in the requested version and form.
pub(crate) fn check(endpoint: &ServedResource, form: Form, entry: &Entry) -> Result<()> {
    entry.bare.as_ref().map_err(Status::internal)?;
    match (&endpoint.custom, form) {
        // Metadata is the same in every version.
        (None, _) | (_, Form::Metadata(_)) => Ok(()),
        (Some(custom), _) => custom.check_conversion(&entry.version),
    }
}

/// Builds a list response, which is encoded item by item as the client reads it.
pub(crate) fn page(ctx: &RequestContext, page: Page) -> Result<Response<Body>> {
    pages(ctx, page, None)
}

/// As [`page`], for a list that may go on with further pages. If it does, `first` must have items.
pub(crate) fn pages(
    ctx: &RequestContext,
    first: Page,
    remainder: Option<Remainder>,
) -> Result<Response<Body>> {
    if matches!(ctx.accepted.form, Form::Metadata(_)) {
        check_metadata_kind(ctx, true)?;
    }
    list::respond(ctx, first, remainder)
}

/// Checks that a watch can be sent in the negotiated encoding and form.
pub(crate) fn check_stream(ctx: &RequestContext) -> Result<()> {
    if let Form::Table(version) = ctx.accepted.form {
        table_options(ctx, version, true)?;
    }
    match ctx.accepted.encoding {
        Encoding::Yaml => Err(Status::not_acceptable(&media::STREAMS)),
        _ => Ok(()),
    }
}

/// Checks that the client requested `PartialObjectMetadataList` if the response is a list, and only then.
fn check_metadata_kind(ctx: &RequestContext, is_list: bool) -> Result<()> {
    if media::wants_metadata_list(&joined(&ctx.headers, http::header::ACCEPT)) == is_list {
        return Ok(());
    }
    let (group, kind) = ctx
        .part
        .as_ref()
        .map_or((&ctx.endpoint.group, &ctx.endpoint.kind), |part| {
            (&part.group, &part.kind)
        });
    let name = match ctx.endpoint.custom.is_some() && ctx.info.subresource != "scale" {
        true if is_list => "unstructured.Unstructured".to_owned(),
        true => {
            return Err(Status {
                code: 500,
                ..Status::failure(Reason::Unknown, "content is not a list")
            });
        }
        false => format!("{}.{kind}", crate::go::package(group)),
    };
    let message = match is_list {
        true => format!(
            "you requested PartialObjectMetadata, but the requested object is a list (*{name}List)"
        ),
        false => format!(
            "you requested PartialObjectMetadataList, but the requested object is not a list (*{name})"
        ),
    };
    Err(Status::failure(Reason::NotAcceptable, message))
}

/// Converts objects to a `Table`.
///
/// # Errors
/// `includeObject` has an unsupported value.
pub(crate) fn table(
    ctx: &RequestContext,
    objects: &[Value],
    version: &str,
    metadata: &Value,
    headers: bool,
) -> Result<Value> {
    let options = table_options(ctx, version, headers)?;
    Ok(ctx.endpoint.printer.table(objects, metadata, options))
}

pub(crate) fn table_options(
    ctx: &RequestContext,
    version: &str,
    headers: bool,
) -> Result<columns::Options> {
    let include = ctx.query.text("includeObject");
    Ok(columns::Options {
        include: Include::parse(include).ok_or_else(|| {
            Status::bad_request(format!(
                "Unable to convert to Table as requested: includeObject: Invalid value: {include:?}: must be 'Metadata', \
                 'Object', 'None', or empty"
            ))
        })?,
        headers,
        beta: version == "v1beta1",
        list: ctx.info.name.is_empty(),
        now: ctx.now,
    })
}
