//! Classifies a request from its method, path and headers alone: RequestInfo, long-running, apply.

use http::request::Parts;

use crate::chain::info::{Info, ListQuery};
use crate::chain::query::Query;

/// Returns the `RequestInfo` of a request's method, path and query.
pub(super) fn info(parts: &Parts, query: &Query) -> Info {
    let required = api::selector::requirements(query.text("fieldSelector")).unwrap_or_default();
    let name = required
        .iter()
        .find(|(field, is_equal, _)| field == "metadata.name" && *is_equal);
    let list_query = ListQuery {
        is_watch: query.flag("watch"),
        name: name
            .map(|(_, _, name)| name.as_str())
            .filter(|name| is_step(name)),
    };
    Info::read(&parts.method, parts.uri.path(), list_query)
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
