//! gRPC errors, formatted with the same messages as etcd's client and grpc-go.

use std::error::Error;

use tonic::{Code, ConnectError, Status};

pub(super) const LEARNER: &str = "etcdserver: rpc not supported for learner";
pub(super) const NO_LEADER: &str = "etcdserver: no leader";
pub(crate) const USER_EMPTY: &str = "etcdserver: user name is empty";
pub(super) const INVALID_TOKEN: &str = "etcdserver: invalid auth token";
pub(super) const OLD_AUTH_REVISION: &str = "etcdserver: revision of auth store is old";

/// etcd's own errors are printed bare, all others with their gRPC code. etcd's client has a table of them: all with
/// this prefix, ...
const OWN: &str = "etcdserver: ";

/// ... except these, which the table lacks.
const NOT_IN_TABLE: [&str; 6] = [
    "etcdserver: context deadline exceeded",
    "etcdserver: invalid client api version",
    "etcdserver: permission not given",
    "etcdserver: request canceled",
    "etcdserver: request timed out, waiting for the applied index took too long",
    "etcdserver: watch canceled",
];

fn is_own(why: &Status) -> bool {
    let text = why.message();
    // Unimplemented errors are not in the table either.
    why.code() != Code::Unimplemented && text.starts_with(OWN) && !NOT_IN_TABLE.contains(&text)
}

/// Formats the message that a command prints after `Error: `.
pub(crate) fn text(why: &Status) -> String {
    match why.code() {
        _ if is_own(why) => why.message().to_owned(),
        Code::DeadlineExceeded => "context deadline exceeded".to_owned(),
        _ => rpc(why),
    }
}

/// `rpc error: code = NotFound desc = …`.
pub(crate) fn rpc(why: &Status) -> String {
    format!(
        "rpc error: code = {} desc = {}",
        code_name(why.code()),
        why.message()
    )
}

fn code_name(code: Code) -> &'static str {
    match code {
        Code::Ok => "OK",
        Code::Cancelled => "Canceled",
        Code::Unknown => "Unknown",
        Code::InvalidArgument => "InvalidArgument",
        Code::DeadlineExceeded => "DeadlineExceeded",
        Code::NotFound => "NotFound",
        Code::AlreadyExists => "AlreadyExists",
        Code::PermissionDenied => "PermissionDenied",
        Code::ResourceExhausted => "ResourceExhausted",
        Code::FailedPrecondition => "FailedPrecondition",
        Code::Aborted => "Aborted",
        Code::OutOfRange => "OutOfRange",
        Code::Unimplemented => "Unimplemented",
        Code::Internal => "Internal",
        Code::Unavailable => "Unavailable",
        Code::DataLoss => "DataLoss",
        Code::Unauthenticated => "Unauthenticated",
    }
}

/// The error for an expired command timeout.
pub(crate) fn deadline() -> Status {
    Status::deadline_exceeded("context deadline exceeded")
}

/// The error for a timeout before any server was reached; `why` is the last transport error.
pub(crate) fn never_connected(why: &str) -> Status {
    Status::deadline_exceeded(format!(
        "latest balancer error: connection error: desc = \"{why}\""
    ))
}

/// An attempt was abandoned because its member did not respond.
pub(super) fn silent() -> Status {
    Status::unavailable("the member does not respond")
}

/// Whether a retry, on this member or another, may succeed.
pub(crate) fn is_transient(why: &Status) -> bool {
    match why.code() {
        _ if why.source().is_some() => true,
        Code::Unavailable | Code::Internal | Code::Cancelled | Code::DeadlineExceeded => true,
        // Errors of Raft and of calls between members have no code, and neither have some failed logins.
        Code::Unknown => !why.message().starts_with("auth: "),
        _ => matches!(
            why.message(),
            "etcdserver: too many requests" | "etcdserver: not leader"
        ),
    }
}

/// Whether the request was not sent, since the connection was found closed, or was rejected for want of a leader.
pub(super) fn had_no_effect(why: &Status) -> bool {
    let mut causes = std::iter::successors(why.source(), |&cause| cause.source());
    why.message() == NO_LEADER || causes.any(|cause| cause.is::<ConnectError>())
}

/// Recovers the status from a watch's `cancel_reason`, if a new login or another member may help.
pub(super) fn of_cancel_reason(reason: &str) -> Option<Status> {
    let message = reason
        .split_once(" desc = ")
        .map_or(reason, |(_, text)| text);
    match message {
        INVALID_TOKEN => Some(Status::unauthenticated(message)),
        USER_EMPTY | OLD_AUTH_REVISION => Some(Status::invalid_argument(message)),
        _ if reason.starts_with("rpc error: code = Unavailable") => {
            Some(Status::unavailable(message))
        }
        _ => None,
    }
}

/// The error for a connection that broke before the response.
fn lost(why: &(dyn Error + 'static)) -> Status {
    let mut cause: &(dyn Error + 'static) = why;
    while let Some(next) = cause.source() {
        cause = next;
    }
    Status::unavailable(format!("error reading from server: {cause}"))
}

/// Rewrites tonic's client-side errors to grpc-go's messages. The flag is true if the connection is lost.
pub(crate) fn normalize(why: Status, receive_max: usize) -> (Status, bool) {
    if let Some(cause) = why.source() {
        return (lost(cause), true);
    }
    let too_large = "Error, decoded message length too large: found ";
    if let Some(rest) = why.message().strip_prefix(too_large) {
        let found = rest.split(' ').next().unwrap_or_default();
        let text = format!("grpc: received message larger than max ({found} vs. {receive_max})");
        return (Status::resource_exhausted(text), false);
    }
    (why, false)
}
