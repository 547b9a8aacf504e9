//! Rewrites the `Location` header of a proxied redirect so that it stays under the proxy path.

use http::Uri;

/// Rewrites a response's `Location`. `prepend` is this server's path for the backend's root, `source` the backend's
/// authority, and `own` the authority that the client requested.
pub(super) fn rewrite(location: &str, prepend: &str, source: &str, own: &str) -> String {
    let Ok(uri) = location.parse::<Uri>() else {
        return location.to_owned();
    };
    let host = uri.authority().map_or("", |authority| authority.as_str());
    let is_other = !host.is_empty() && host != source && host != own;
    let path = uri.path();
    if is_other || !is_rooted(location) {
        return location.to_owned();
    }
    let path = match path.starts_with(prepend) {
        true => path.to_owned(),
        false => format!(
            "{}/{}",
            prepend.trim_end_matches('/'),
            path.trim_start_matches('/')
        ),
    };
    match uri.query() {
        Some(query) => format!("{path}?{query}"),
        None => path,
    }
}

/// Whether the path of a location begins at the root.
fn is_rooted(location: &str) -> bool {
    location.starts_with('/') || location.contains("://")
}
