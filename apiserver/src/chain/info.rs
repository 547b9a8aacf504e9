//! `RequestInfo`: the verb, resource, namespace and name of a request, derived from its path and method.

use http::Method;

/// The verb, resource, namespace and name of a request (Kubernetes' `RequestInfo`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Info {
    /// Whether the path names a resource; if not, only `path` and `verb` are set.
    pub is_resource: bool,
    /// The full URL path.
    pub path: String,
    /// `get`, `list`, `watch`, `create`, `update`, `patch`, `delete`, `deletecollection`, `proxy`; for non-resource
    /// requests, the HTTP method in lower case.
    pub verb: &'static str,
    /// The group, empty for the core group.
    pub group: String,
    /// The API version.
    pub version: String,
    /// The namespace; empty for cluster-scoped resources and for all namespaces.
    pub namespace: String,
    /// The plural resource.
    pub resource: String,
    /// The subresource, or empty.
    pub subresource: String,
    /// The object's name, or empty.
    pub name: String,
    /// The path after the subresource, for proxies.
    pub rest: String,
    /// Whether the query's selectors are passed to authorization.
    pub takes_selectors: bool,
}

/// The query parameters that decide the verb and name of a collection request.
#[derive(Clone, Copy, Debug, Default)]
pub struct ListQuery<'a> {
    /// Whether the query has `watch=true`.
    pub is_watch: bool,
    /// The name that the field selector requires (`metadata.name=x`), if any.
    pub name: Option<&'a str>,
}

impl Info {
    /// Parses a request's method, path and list options.
    #[must_use]
    pub fn read(method: &Method, path: &str, list_query: ListQuery<'_>) -> Self {
        let plain = Self {
            path: path.to_owned(),
            verb: lower(method),
            ..Self::default()
        };
        let mut parts: Vec<&str> = path.split('/').filter(|part| !part.is_empty()).collect();
        let (group, version) = match parts.as_slice() {
            ["api", version, _, ..] => ("", *version),
            ["apis", group, version, _, ..] => (*group, *version),
            _ => return plain,
        };
        parts.drain(
            ..if group.is_empty() && path.trim_start_matches('/').starts_with("api/") {
                2
            } else {
                3
            },
        );
        let mut info = Self {
            is_resource: true,
            group: group.to_owned(),
            version: version.to_owned(),
            verb: of_method(method),
            ..plain
        };
        let special = match parts.first() {
            Some(&"watch") => Some("watch"),
            Some(&"proxy") => Some("proxy"),
            _ => None,
        };
        if let Some(verb) = special {
            if parts.len() < 2 {
                // No resource follows: Kubernetes calls this a malformed request.
                return Self {
                    is_resource: false,
                    verb: lower(method),
                    path: info.path,
                    ..Self::default()
                };
            }
            info.verb = verb;
            parts.remove(0);
        }
        if parts.first() == Some(&"namespaces") && parts.len() > 1 {
            info.namespace = decoded(parts[1]);
            if parts.len() > 2 && !matches!(parts[2], "status" | "finalize") {
                parts.drain(..2);
            }
        }
        let mut parts = parts.into_iter();
        info.resource = parts.next().map(decoded).unwrap_or_default();
        info.name = parts.next().map(decoded).unwrap_or_default();
        if special != Some("proxy") {
            info.subresource = parts.next().map(decoded).unwrap_or_default();
        }
        info.rest = parts.collect::<Vec<_>>().join("/");
        if info.name.is_empty() {
            match info.verb {
                "get" => {
                    info.verb = if list_query.is_watch { "watch" } else { "list" };
                    info.name = list_query.name.unwrap_or_default().to_owned();
                }
                "delete" => info.verb = "deletecollection",
                _ => {}
            }
        } else if info.verb == "get" && list_query.is_watch && info.subresource.is_empty() {
            // Kubernetes treats a GET of one object with ?watch=1 as a get.
            info.verb = "get";
        }
        info.takes_selectors =
            special.is_none() && matches!(info.verb, "list" | "watch" | "deletecollection");
        info
    }
}

fn decoded(part: &str) -> String {
    percent_encoding::percent_decode_str(part)
        .decode_utf8_lossy()
        .into_owned()
}

fn of_method(method: &Method) -> &'static str {
    match *method {
        Method::POST => "create",
        Method::GET | Method::HEAD => "get",
        Method::PUT => "update",
        Method::PATCH => "patch",
        Method::DELETE => "delete",
        _ => "",
    }
}

fn lower(method: &Method) -> &'static str {
    match *method {
        Method::POST => "post",
        Method::GET => "get",
        Method::HEAD => "head",
        Method::PUT => "put",
        Method::PATCH => "patch",
        Method::DELETE => "delete",
        Method::OPTIONS => "options",
        _ => "",
    }
}

#[cfg(test)]
mod tests;
