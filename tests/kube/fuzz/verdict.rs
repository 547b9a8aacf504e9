//! Decides whether a response to a fuzzed request is acceptable.

use std::io;
use std::time::Duration;

use serde_json::Value;

use super::request::Request;
use crate::wire::Reply;

/// The response time limit. It allows for a busy machine, and for reads at a future resourceVersion, which wait three
/// seconds.
const RESPONSE_TIME_MAX: Duration = Duration::from_secs(50);

/// Paths that anonymous clients may read.
const PUBLIC_PATHS: [&str; 2] = ["/version", "/healthz"];

/// Whether a response is acceptable.
pub(super) enum Verdict {
    Valid,
    /// With the reason.
    Invalid(String),
}

impl Verdict {
    pub(super) fn of(request: &Request, outcome: &io::Result<Reply>, took: Duration) -> Self {
        let reply = match outcome {
            // Malformed HTTP may get a closed connection or no response.
            Err(_) if request.is_raw => return Self::Valid,
            Err(error) => return Self::Invalid(format!("no response: {error}")),
            Ok(reply) => reply,
        };
        let is_open = PUBLIC_PATHS
            .iter()
            .any(|open| request.path.trim_end_matches('/') == *open);
        if request.is_anonymous && (200..400).contains(&reply.code) && !is_open && !request.is_raw {
            return Self::Invalid(format!(
                "an anonymous request was allowed: {}: {}",
                reply.code,
                reply.text()
            ));
        }
        if took > RESPONSE_TIME_MAX {
            return Self::Invalid(format!("it took {took:?}"));
        }
        // Only the head of a possible watch is read.
        let is_known = match request.is_watch() || request.method == "HEAD" {
            true => {
                reply.code == 504
                    || (reply.code == 503 && is_proxied(request))
                    || (reply.code == 500
                        && (request.query.contains("resourceVersion")
                            || names_no_resource(request)))
            }
            false => is_expected_error(request, reply),
        };
        if reply.code >= 500 && !is_known {
            return Self::Invalid(format!("{}: {}", reply.code, reply.text()));
        }
        // A JSON error body must repeat the status code.
        let is_json = reply.header("content-type").starts_with("application/json");
        if reply.code >= 400 && is_json && !request.is_watch() && request.method != "HEAD" {
            let received: Option<Value> = serde_json::from_slice(&reply.body).ok();
            let code = received.as_ref().map(|received| &received["code"]);
            if code != Some(&reply.code.into()) {
                return Self::Invalid(format!("{}: {}", reply.code, reply.text()));
            }
        }
        Self::Valid
    }
}

/// Whether kube-apiserver returns this server error too.
fn is_expected_error(request: &Request, reply: &Reply) -> bool {
    let text = reply.text();
    match reply.code {
        // Kubernetes returns neither of these errors with a reason.
        500 if text.contains("InternalError") => false,
        500 if request.is_strategic() || names_no_resource(request) => true,
        500 if text.contains("strconv.ParseUint") || text.contains("content is not a list") => true,
        // kube-apiserver returns the validation errors of a Binding without a status code.
        500 if request.path.contains("/binding") && text.contains("target.") => true,
        500 => text.contains("resourceVersion should not be set on objects to be created"),
        503 => is_proxied(request),
        504 => text.contains("Too large resource version"),
        501 => true,
        _ => false,
    }
}

/// Whether the request is proxied to a Service, pod or kubelet. None of them has a backend here.
fn is_proxied(request: &Request) -> bool {
    let mut segments = request.path.split('/');
    segments.any(|segment| matches!(segment, "proxy" | "log" | "exec" | "attach" | "portforward"))
}

/// Whether the path may end in a verb, as `/api/v1/watch` does.
fn names_no_resource(request: &Request) -> bool {
    let path = request.path.trim_end_matches('/');
    path.ends_with("/watch") || path.ends_with("/proxy")
}
