//! Rewrites a URL in a proxied response, such as a redirect's `Location`, so that it stays under the proxy path.

/// Rewrites a URL that points to the backend. `prepend` is this server's path for the backend's root, `source` the
/// backend's authority, and `own` the authority that the client requested.
pub(super) fn rewrite(location: &str, prepend: &str, source: &str, own: &str) -> String {
    let is_scheme = |text: &str| {
        text.bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"+-.".contains(&byte))
    };
    let after_scheme = match location.split_once(':') {
        Some((scheme, rest)) if is_scheme(scheme) => rest,
        _ => location,
    };
    let (host, path) = match after_scheme.strip_prefix("//") {
        Some(rest) => rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len())),
        None => ("", location),
    };
    if !["", source, own].contains(&host) || !path.starts_with('/') {
        location.to_owned()
    } else if path.starts_with(prepend) {
        path.to_owned()
    } else {
        format!("{}{path}", prepend.trim_end_matches('/'))
    }
}
