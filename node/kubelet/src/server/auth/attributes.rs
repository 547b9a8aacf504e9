//! Authorization attributes: maps a request's method and path to a verb and `nodes` subresources, as Kubernetes does
//! (`GetRequestAttributes` in `pkg/kubelet/server/auth.go`).

use http::Method;

/// The authorization verb for an HTTP method; empty for an unsupported one.
pub(super) fn verb(method: &Method) -> &'static str {
    match method.as_str() {
        "POST" => "create",
        "GET" => "get",
        "PUT" => "update",
        "PATCH" => "patch",
        "DELETE" => "delete",
        _ => "",
    }
}

/// The `nodes` subresources for a path. Permission for any one of them suffices.
pub(super) fn subresources(path: &str) -> Vec<&'static str> {
    let first = path.strip_prefix('/').unwrap_or(path);
    match first.split('/').next().unwrap_or_default() {
        "pods" | "runningpods" => vec!["pods", "proxy"],
        "healthz" => vec!["healthz", "proxy"],
        "configz" => vec!["configz", "proxy"],
        "stats" => vec!["stats"],
        "metrics" => vec!["metrics"],
        "logs" => vec!["log"],
        "checkpoint" => vec!["checkpoint"],
        _ => vec!["proxy"],
    }
}
