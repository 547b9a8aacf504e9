//! Checks the `apiVersion` and `kind` of a request body, with the errors of Kubernetes' decoder.

use api::schema::{Gvk, builtin};
use api::status::field::{Error, Path};
use api::unstructured::text;
use api::wire::{self, DecodeError, envelope};
use data_encoding::HEXLOWER;
use serde_json::Value;

use crate::chain::media::Encoding;
use crate::fault::{Result, Status};

/// Kubernetes names its type registry after the line that creates it.
const SCHEME: &str = "pkg/runtime/scheme.go:111";

/// How many bytes of an unreadable body an error quotes.
const QUOTED: usize = 30;

/// The kind that a body declares; parts that it omits are empty.
pub(super) fn declared(encoding: Encoding, bytes: &[u8]) -> std::result::Result<Gvk, DecodeError> {
    let (api_version, kind) = match encoding {
        Encoding::Json => wire::json::kind(bytes)?,
        Encoding::Yaml => wire::json::kind(&wire::yaml::to_json(bytes)?.0)?,
        Encoding::Protobuf => {
            let envelope = envelope::split(bytes)?;
            (envelope.api_version.to_owned(), envelope.kind.to_owned())
        }
    };
    parse(&api_version, &kind)
}

/// The kind that an object declares, if its `apiVersion` and `kind` are strings or null.
pub(super) fn of_tree(object: &Value) -> std::result::Result<Gvk, DecodeError> {
    parse(text(&object["apiVersion"]), text(&object["kind"]))
}

fn parse(api_version: &str, kind: &str) -> std::result::Result<Gvk, DecodeError> {
    if api_version.matches('/').count() > 1 {
        return Err(DecodeError::Value(format!(
            "unexpected GroupVersion string: {api_version}"
        )));
    }
    Ok(Gvk::parse(api_version, kind))
}

/// The error for a body whose kind cannot be determined.
pub(super) fn unrecognized(expected: &Gvk, cause: impl std::fmt::Display, bytes: &[u8]) -> Status {
    let start = &bytes[..bytes.len().min(QUOTED)];
    let quoted = match start.first() {
        None => "<empty>".to_owned(),
        Some(b'{') => String::from_utf8_lossy(start).into_owned(),
        Some(_) => HEXLOWER.encode(start),
    };
    let (kind, more) = (
        &expected.kind,
        if bytes.len() > QUOTED { " ..." } else { "" },
    );
    Status::bad_request(format!(
        "the object provided is unrecognized (must be of type {kind}): {cause} ({quoted}{more})"
    ))
}

/// Checks the body of a built-in kind, which may omit its kind and version.
pub(super) fn check_builtin(declared: Gvk, expected: &Gvk, bytes: &[u8]) -> Result<()> {
    let found = with_defaults(declared, expected);
    let Some(cause) = undecodable(&found, expected, bytes)? else {
        return Ok(());
    };
    let Gvk { kind, version, .. } = found;
    Err(Status::bad_request(format!(
        "{kind} in version {version:?} cannot be handled as a {}: {cause}",
        expected.kind
    )))
}

/// Returns why a patched object of a built-in kind cannot be decoded as that kind.
pub(in crate::verb) fn patched_kind_error(object: &Value, expected: &Gvk) -> Option<String> {
    let (api_version, kind) = (&object["apiVersion"], &object["kind"]);
    let found = match [api_version, kind]
        .iter()
        .all(|it| it.is_string() || it.is_null())
    {
        true => of_tree(object),
        false => declared(Encoding::Json, object.to_string().as_bytes()),
    };
    match found {
        Ok(declared) => {
            let found = with_defaults(declared, expected);
            let cause = undecodable(&found, expected, &[]).ok()??;
            let mismatch = mismatch(&found, object.to_string().as_bytes());
            Some(mismatch.map_or(cause, |error| error.to_string()))
        }
        Err(error) => Some(error.to_string()),
    }
}

/// Returns the decoder's error for a kind. Another version of the expected kind decodes, and is the `Err`.
fn undecodable(found: &Gvk, expected: &Gvk, bytes: &[u8]) -> Result<Option<String>> {
    let is_old_eviction =
        *found == Gvk::new("policy", "v1beta1", "Eviction") && found.kind == expected.kind;
    if found == expected || is_old_eviction {
        return Ok(None);
    }
    // These groups have type registries of their own.
    let is_separate = |kind: &Gvk| {
        matches!(
            &*kind.group,
            "apiextensions.k8s.io" | "apiregistration.k8s.io"
        )
    };
    let is_visible =
        found.group == expected.group || !(is_separate(found) || is_separate(expected));
    let is_known = &*found.kind == "Status" || (is_visible && builtin().kind(found).is_some());
    // The schema has no beta versions, which Kubernetes still decodes.
    let is_beta = found.version.contains("beta")
        && (&*found.group == "extensions"
            || (found.group == expected.group && !found.group.is_empty()));
    let cause = if found.version.is_empty() {
        format!(
            "Object 'apiVersion' is missing in '{}'",
            String::from_utf8_lossy(bytes)
        )
    } else if found.kind == expected.kind && (is_known || is_beta) {
        return Err(other_version(found, expected));
    } else if let Some(error) = mismatch(found, bytes).filter(|_| is_known) {
        error.to_string()
    } else if is_known {
        unconvertible(found, crate::go::package(&expected.group), &expected.kind)
    } else {
        unregistered(found)
    };
    Ok(Some(cause))
}

/// Why a JSON body is not even of the kind that it declares.
fn mismatch(declared: &Gvk, bytes: &[u8]) -> Option<DecodeError> {
    let id = match &*declared.kind {
        "Status" => builtin().named("io.k8s.apimachinery.pkg.apis.meta.v1.Status"),
        _ => builtin().kind(declared),
    };
    let id = id.filter(|_| bytes.starts_with(b"{"))?;
    wire::json::read(builtin(), id, bytes).err()
}

/// The error for the body of a custom resource that has no kind.
pub(super) fn missing(bytes: &[u8]) -> DecodeError {
    let body = String::from_utf8_lossy(bytes);
    DecodeError::Value(format!("Object 'Kind' is missing in '{body}'"))
}

/// Checks the kind and version in the body of a custom resource.
pub(super) fn check_custom(found: &Gvk, expected: &Gvk, name: &str) -> Result<()> {
    if (&found.group, &found.version) != (&expected.group, &expected.version) {
        return Err(other_version(found, expected));
    }
    check_unchanged(found, expected, name)
}

/// Checks that a patch has left the kind and version of a custom resource alone.
pub(in crate::verb) fn check_patched_custom(object: &Value, expected: &Gvk) -> Result<()> {
    let found = Gvk::parse(text(&object["apiVersion"]), text(&object["kind"]));
    check_unchanged(
        &with_defaults(found, expected),
        expected,
        crate::object::name(object),
    )
}

fn check_unchanged(found: &Gvk, expected: &Gvk, name: &str) -> Result<()> {
    let fields = [
        ("kind", found.kind.to_string(), expected.kind.to_string()),
        ("apiVersion", found.api_version(), expected.api_version()),
    ];
    let errors: Vec<Error> = (fields.into_iter())
        .filter(|(_, found, expected)| found != expected)
        .map(|(field, found, expected)| {
            Error::invalid(&Path::new(field), found, format!("must be {expected}"))
        })
        .collect();
    match errors.is_empty() {
        true => Ok(()),
        false => Err(Status::invalid(&found.group, &found.kind, name, &errors)),
    }
}

/// Checks the body of options, which may be of any group and version.
pub(super) fn check_options(declared: Gvk, expected: &Gvk) -> Result<()> {
    let found = with_defaults(declared, &Gvk::new("meta.k8s.io", "v1", &expected.kind));
    match &*found.kind {
        kind if kind == &*expected.kind => Ok(()),
        "Status" => Err(Status::bad_request(unconvertible(
            &found,
            "v1",
            &expected.kind,
        ))),
        _ => Err(Status::bad_request(unregistered(&found))),
    }
}

fn with_defaults(mut found: Gvk, default: &Gvk) -> Gvk {
    if found.kind.is_empty() {
        found.kind.clone_from(&default.kind);
    }
    if found.version.is_empty() && (found.group.is_empty() || found.group == default.group) {
        (found.group, found.version) = (default.group.clone(), default.version.clone());
    }
    found
}

fn other_version(found: &Gvk, expected: &Gvk) -> Status {
    let (found, expected) = (found.api_version(), expected.api_version());
    Status::bad_request(format!(
        "the API version in the data ({found}) does not match the expected API version ({expected})"
    ))
}

fn unconvertible(found: &Gvk, package: &str, kind: &str) -> String {
    let version = if &*found.kind == "Status" {
        "v1"
    } else {
        &found.version
    };
    format!(
        "converting ({version}.{}) to ({package}.{kind}): unknown conversion",
        found.kind
    )
}

fn unregistered(found: &Gvk) -> String {
    format!(
        "no kind {:?} is registered for version {:?} in scheme {SCHEME:?}",
        found.kind,
        found.api_version()
    )
}
