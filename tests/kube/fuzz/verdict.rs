//! Whether an answer can be.

use std::io;
use std::time::Duration;

use serde_json::Value;

use super::request::Request;
use crate::wire::Reply;

/// No answer may take longer, on a machine that does much else: reads of the future wait for three seconds.
const LONGEST: Duration = Duration::from_secs(20);

/// What everybody may see.
const OPEN: [&str; 2] = ["/version", "/healthz"];

/// Whether a response is acceptable.
pub(super) enum Verdict {
    Right,
    /// With the reason.
    Wrong(String),
}

impl Verdict {
    pub(super) fn of(request: &Request, outcome: &io::Result<Reply>, took: Duration) -> Self {
        let reply = match outcome {
            // What is no request may be hung up on, or waited for.
            Err(_) if request.is_raw => return Self::Right,
            Err(error) => return Self::Wrong(format!("no answer: {error}")),
            Ok(reply) => reply,
        };
        let is_open = OPEN
            .iter()
            .any(|open| request.path.trim_end_matches('/') == *open);
        if request.is_of_nobody && (200..400).contains(&reply.code) && !is_open && !request.is_raw {
            return Self::Wrong(format!("nobody was let: {}: {}", reply.code, reply.text()));
        }
        if took > LONGEST {
            return Self::Wrong(format!("it took {took:?}"));
        }
        // Of what may be a watch only the head is read.
        let is_known = match request.is_watch() || request.method == "HEAD" {
            true => {
                reply.code == 504
                    || (reply.code == 503 && is_proxied(request))
                    || (reply.code == 500
                        && (request.query.contains("resourceVersion")
                            || names_no_resource(request)))
            }
            false => is_told(request, reply),
        };
        if reply.code >= 500 && !is_known {
            return Self::Wrong(format!("{}: {}", reply.code, reply.text()));
        }
        // A refusal says what it is.
        let is_json = reply.header("content-type").starts_with("application/json");
        if reply.code >= 400 && is_json && !request.is_watch() && request.method != "HEAD" {
            let told: Option<Value> = serde_json::from_slice(&reply.body).ok();
            let code = told.as_ref().map(|told| &told["code"]);
            if code != Some(&reply.code.into()) {
                return Self::Wrong(format!("{}: {}", reply.code, reply.text()));
            }
        }
        Self::Right
    }
}

/// Those that upstream answers likewise.
fn is_told(request: &Request, reply: &Reply) -> bool {
    let text = reply.text();
    match reply.code {
        // Neither is an error that upstream has a reason for.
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

/// Whether the request goes on to a Service, pod or kubelet. None of them has a backend here.
fn is_proxied(request: &Request) -> bool {
    let mut segments = request.path.split('/');
    segments.any(|segment| matches!(segment, "proxy" | "log" | "exec" | "attach" | "portforward"))
}

/// Whether the path may end in a verb, as `/api/v1/watch` does.
fn names_no_resource(request: &Request) -> bool {
    let path = request.path.trim_end_matches('/');
    path.ends_with("/watch") || path.ends_with("/proxy")
}
