//! The error type of controllers and API requests, with predicates for NotFound, Conflict and other status reasons.

use std::error::Error as _;

/// Why a reconcile or a request failed. All variants are retried.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The API server returned an error or was unreachable. An API error displays as the server's message.
    #[error("{}", text(.0))]
    Call(#[source] Box<kube::Error>),
    /// The request could not be built from its path or body.
    #[error("failed to build the request for {path}: {source}")]
    Request {
        /// The requested path.
        path: String,
        /// The error from building the request.
        source: http::Error,
    },
    /// Discovery has no REST mapping for the kind; the message is that of Kubernetes.
    #[error("unable to get REST mapping for {api_version}/{kind}.")]
    NoMapping {
        /// Group and version of the kind.
        api_version: String,
        /// The kind that has no mapping.
        kind: String,
    },
    /// An object does not match the schema of its kind.
    #[error("{0}")]
    Malformed(String),
    /// An aggregate of several failures.
    #[error("{0}")]
    Several(String),
}

impl From<kube::Error> for Error {
    fn from(error: kube::Error) -> Self {
        Self::Call(Box::new(error))
    }
}

impl Error {
    /// The error of a request that got no response within `limit`.
    pub(crate) fn timeout(limit: std::time::Duration) -> Self {
        timed_out(limit).into()
    }

    /// Whether the server did not respond in time.
    #[must_use]
    pub(crate) fn is_timeout(&self) -> bool {
        let Self::Call(error) = self else {
            return false;
        };
        let kube::Error::Service(error) = &**error else {
            return false;
        };
        let error = error.downcast_ref::<std::io::Error>();
        error.is_some_and(|error| error.kind() == std::io::ErrorKind::TimedOut)
    }

    /// The HTTP status code of the response, if there was one.
    #[must_use]
    pub fn code(&self) -> Option<u16> {
        match self {
            Self::Call(error) => match &**error {
                kube::Error::Api(status) => Some(status.code),
                _ => None,
            },
            _ => None,
        }
    }

    /// Whether the object or the resource does not exist (404).
    #[must_use]
    pub fn is_not_found(&self) -> bool {
        self.code() == Some(404)
    }

    /// Whether an update conflicted with another write (409 with reason `Conflict`).
    #[must_use]
    pub fn is_conflict(&self) -> bool {
        self.code() == Some(409) && self.reason() == "Conflict"
    }

    /// Whether an object of that name already exists (409 with reason `AlreadyExists`).
    #[must_use]
    pub fn is_already_exists(&self) -> bool {
        self.code() == Some(409) && self.reason() == "AlreadyExists"
    }

    /// Whether the resource has no such verb (405).
    #[must_use]
    pub fn is_method_not_supported(&self) -> bool {
        self.code() == Some(405)
    }

    /// Whether a create was rejected with the cause `NamespaceTerminating`.
    #[must_use]
    pub fn is_namespace_terminating(&self) -> bool {
        let Self::Call(error) = self else {
            return false;
        };
        let kube::Error::Api(status) = &**error else {
            return false;
        };
        status.details.as_ref().is_some_and(|details| {
            details
                .causes
                .iter()
                .any(|cause| cause.reason == "NamespaceTerminating")
        })
    }

    /// Whether a create failed because its namespace is terminating or already deleted.
    #[must_use]
    pub fn is_namespace_gone(&self) -> bool {
        self.is_namespace_terminating() || self.is_not_found()
    }

    fn reason(&self) -> &str {
        match self {
            Self::Call(error) => match &**error {
                kube::Error::Api(status) => &status.reason,
                _ => "",
            },
            _ => "",
        }
    }
}

/// The error of a request that got no response within `limit`.
pub(crate) fn timed_out(limit: std::time::Duration) -> kube::Error {
    let text = format!("no response from the server for {} s", limit.as_secs());
    let error = std::io::Error::new(std::io::ErrorKind::TimedOut, text);
    kube::Error::Service(Box::new(error))
}

fn text(error: &kube::Error) -> String {
    match error {
        kube::Error::Api(status) => status.message.clone(),
        other => {
            // The outer messages, such as "client error (Connect)", do not name the cause.
            let mut text = other.to_string();
            let causes = std::iter::successors(other.source(), |&error| error.source());
            for cause in causes.map(ToString::to_string) {
                if !text.contains(&cause) {
                    text = format!("{text}: {cause}");
                }
            }
            text
        }
    }
}
