//! Checks the `apiVersion` and `kind` that a request body declares.

use api::schema::{Gvk, builtin};
use api::validate::tree::text;
use api::wire::{self, DecodeError, envelope};
use serde_json::Value;

use super::Expected;
use crate::chain::media::Encoding;
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;

/// How many bytes of a body an error shows.
const SHOWN: usize = 30;
/// How kube-apiserver's errors name its table of kinds.
const SCHEME: &str = "pkg/runtime/scheme.go:111";

/// Returns the `apiVersion` and the `kind` of a body; empty where it declares none.
pub(super) fn kind_of(
    encoding: Encoding,
    bytes: &[u8],
) -> std::result::Result<(String, String), DecodeError> {
    match encoding {
        Encoding::Json => wire::json::kind(bytes),
        Encoding::Yaml => wire::json::kind(&wire::yaml::to_json(bytes)?.0),
        Encoding::Protobuf => {
            let envelope = envelope::split(bytes)?;
            Ok((envelope.api_version.to_owned(), envelope.kind.to_owned()))
        }
    }
}

/// Rejects a body of another kind or version than expected.
pub(super) fn check_kind(
    ctx: &RequestContext,
    expected: &Expected<'_>,
    api_version: &str,
    kind: &str,
    body: &[u8],
) -> Result<()> {
    if api_version.matches('/').count() > 1 {
        let why = format!("unexpected GroupVersion string: {api_version}");
        return Err(unrecognized(expected, &why, body));
    }
    let sent = declared(expected, api_version, kind);
    if let Some(why) = inconvertible(ctx, &sent, &expected.kind) {
        return Err(Status::bad_request(format!(
            "{} in version {:?} cannot be handled as a {}: {why}",
            sent.kind, sent.version, expected.kind.kind
        )));
    }
    // Clients of every age evict pods.
    let is_old_eviction = &*sent.kind == "Eviction" && api_version == "policy/v1beta1";
    if (&sent.group, &sent.version) != (&expected.kind.group, &expected.kind.version)
        && !is_old_eviction
    {
        return Err(Status::bad_request(format!(
            "the API version in the data ({api_version}) does not match the expected API version ({})",
            expected.kind.api_version()
        )));
    }
    Ok(())
}

/// Returns why a patched object is no longer of the expected kind.
pub(in crate::verb) fn kind_mismatch(
    ctx: &RequestContext,
    object: &Value,
    expected: &Expected<'_>,
) -> Option<String> {
    let sent = declared(expected, text(&object["apiVersion"]), text(&object["kind"]));
    inconvertible(ctx, &sent, &expected.kind)
}

/// The error for a body whose kind cannot be determined.
pub(super) fn unrecognized(expected: &Expected<'_>, why: &str, body: &[u8]) -> Status {
    let start = &body[..body.len().min(SHOWN)];
    let mut summary = match body.first() {
        None => "<empty>".to_owned(),
        Some(b'{') => String::from_utf8_lossy(start).into_owned(),
        Some(_) => start.iter().map(|byte| format!("{byte:02x}")).collect(),
    };
    if body.len() > SHOWN {
        summary.push_str(" ...");
    }
    Status::bad_request(format!(
        "the object provided is unrecognized (must be of type {}): {why} ({summary})",
        expected.kind.kind
    ))
}

/// Completes what a body declares with what is expected.
fn declared(expected: &Expected<'_>, api_version: &str, kind: &str) -> Gvk {
    let own = &expected.kind;
    let kind = if kind.is_empty() { &own.kind } else { kind };
    match api_version {
        "" => Gvk::new(&own.group, &own.version, kind),
        api_version => Gvk::parse(api_version, kind),
    }
}

fn inconvertible(ctx: &RequestContext, sent: &Gvk, wanted: &Gvk) -> Option<String> {
    let is_custom = ctx.endpoint.custom.is_some() && ctx.info.subresource != "scale";
    let is_old_eviction = (&*sent.version, &*sent.kind) == ("v1beta1", "Eviction");
    if sent == wanted || (sent.kind == wanted.kind && (is_custom || is_old_eviction)) {
        return None;
    }
    if !is_custom && builtin().kind(sent).is_none() {
        return Some(format!(
            "no kind {:?} is registered for version {:?} in scheme {SCHEME:?}",
            sent.kind,
            sent.api_version()
        ));
    }
    let package = wanted.group.split('.').next().filter(|it| !it.is_empty());
    (sent.kind != wanted.kind).then(|| {
        format!(
            "converting ({}.{}) to ({}.{}): unknown conversion",
            sent.version,
            sent.kind,
            package.unwrap_or("core"),
            wanted.kind
        )
    })
}
