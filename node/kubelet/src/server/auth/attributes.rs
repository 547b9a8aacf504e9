//! Authorization attributes: maps a request's method and path to a verb and `nodes` subresources, as Kubernetes does
//! (`GetRequestAttributes` in `pkg/kubelet/server/auth.go`).

use http::Method;

/// The verb for a method; none has one besides these.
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

/// The parts of a node of which a leave for one is enough.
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
