//! Max-in-flight limits: `--max-requests-inflight` and `--max-mutating-requests-inflight`. Watches and streams are not
//! counted.

use http::header::RETRY_AFTER;
use http::{HeaderValue, Method, Response};
use tokio::sync::{Semaphore, SemaphorePermit};

use crate::authn::User;
use crate::chain::reply;
use crate::flags::Flags;
use crate::serve::Body;

/// The group that is exempt from the limits, so that an overloaded server can still be administered.
const SUPERUSERS: &str = "system:masters";

/// The limits on read-only and mutating requests in flight.
#[derive(Debug)]
pub struct Limits {
    /// The limit on read-only requests; `None` if unlimited.
    reading: Option<Semaphore>,
    /// Permits for mutating requests.
    writing: Option<Semaphore>,
}

/// There are too many requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Full;

impl Limits {
    /// Builds the settings from the flags.
    #[must_use]
    pub fn new(flags: &Flags) -> Self {
        let of =
            |count: usize| (count > 0).then(|| Semaphore::new(count.min(Semaphore::MAX_PERMITS)));
        Self {
            reading: of(flags.max_requests_inflight),
            writing: of(flags.max_mutating_requests_inflight),
        }
    }

    /// Acquires a permit that a request holds while it is in flight; `None` if it needs none.
    ///
    /// # Errors
    /// The limit is reached.
    pub fn enter(&self, method: &Method, user: &User) -> Result<Option<SemaphorePermit<'_>>, Full> {
        let Some(semaphore) = self.semaphore(method) else {
            return Ok(None);
        };
        match semaphore.try_acquire() {
            Ok(place) => Ok(Some(place)),
            Err(_) if user.groups.iter().any(|group| group == SUPERUSERS) => Ok(None),
            Err(_) => Err(Full),
        }
    }

    /// Whether requests with this method are limited at all.
    pub(crate) fn applies_to(&self, method: &Method) -> bool {
        self.semaphore(method).is_some()
    }

    fn semaphore(&self, method: &Method) -> Option<&Semaphore> {
        match *method {
            Method::GET | Method::HEAD | Method::OPTIONS => self.reading.as_ref(),
            _ => self.writing.as_ref(),
        }
    }
}

/// Builds the 429 response for a request over the limit.
#[must_use]
pub(crate) fn full() -> Response<Body> {
    let text = "Too many requests, please try again later.\n";
    let mut response = reply::bytes(429, "text/plain; charset=utf-8", text);
    let headers = response.headers_mut();
    headers.insert(RETRY_AFTER, HeaderValue::from_static("1"));
    response
}

#[cfg(test)]
mod tests;
