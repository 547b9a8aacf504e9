//! Classifies a request from its method, path and headers alone: RequestInfo, long-running, apply, error encoding.

use http::header::ACCEPT;
use http::request::Parts;

use crate::chain::info::{Info, ListQuery};
use crate::chain::joined;
use crate::chain::media::{self, Encoding};
use crate::chain::query::Query;
use crate::fault::{Result, Status};
use crate::registry::ServedResource;

/// Checks that the path has a namespace only where the resource is namespaced. Otherwise the request that was
/// authorized would differ from the one executed.
pub(super) fn is_in_place(info: &Info, endpoint: &ServedResource) -> Result<()> {
    let is_collection = matches!(info.verb, "list" | "watch" | "deletecollection");
    let is_itself = &*endpoint.plural == "namespaces" && info.namespace == info.name;
    let fits = match (endpoint.namespaced, info.namespace.is_empty()) {
        (false, is_none) => is_none || is_itself,
        (true, false) => true,
        (true, true) if info.verb == "create" && info.name.is_empty() => {
            return Err(Status::method_not_allowed());
        }
        // All namespaces can be read together, and no more than that.
        (true, true) => is_collection && info.verb != "deletecollection",
    };
    if fits {
        Ok(())
    } else {
        Err(Status::no_such_resource())
    }
}

/// Returns the `RequestInfo` of a request's method, path and query.
pub(super) fn info(parts: &Parts, query: &Query) -> Info {
    let required = api::selector::requirements(query.text("fieldSelector")).unwrap_or_default();
    let name = required
        .iter()
        .find(|(field, is_equal, _)| field == "metadata.name" && *is_equal);
    let asked = ListQuery {
        is_watch: query.flag("watch"),
        name: name
            .map(|(_, _, name)| name.as_str())
            .filter(|name| is_step(name)),
    };
    Info::read(&parts.method, parts.uri.path(), asked)
}

/// Returns whether a request is long-running, and so exempt from the timeout.
pub(super) fn is_long(info: &Info) -> bool {
    matches!(info.verb, "watch" | "proxy")
        || matches!(
            &*info.subresource,
            "attach" | "exec" | "log" | "portforward" | "proxy"
        )
}

/// Whether a request is a server-side apply.
pub(super) fn is_apply(parts: &Parts) -> bool {
    let media = parts.headers.get(http::header::CONTENT_TYPE);
    parts.method == http::Method::PATCH
        && media.is_some_and(|media| media.as_bytes().starts_with(b"application/apply-patch"))
}

/// Returns whether a name is a valid path segment.
fn is_step(name: &str) -> bool {
    !matches!(name, "." | "..") && !name.contains(['/', '%'])
}

/// Returns the encoding for an error response.
pub(super) fn error_encoding(parts: &Parts) -> Encoding {
    let accepted = media::accept(&joined(&parts.headers, ACCEPT), true, true);
    accepted.map_or(Encoding::Json, |accepted| accepted.encoding)
}
