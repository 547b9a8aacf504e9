//! The client of an authentication, authorization or image policy webhook: posts a review, retries with backoff, and caches its
//! status.

use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use faults::FailureLog;
use lru::LruCache;
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use tokio::time::Instant;

use crate::config_file::remove_nulls;
use crate::webhook::{CallError, Client};

/// The timeout of one call, unless a shorter one is configured. No retry begins later than this after the first call.
pub(crate) const MAX_TIMEOUT: Duration = Duration::from_secs(30);

const ATTEMPTS: u32 = 5;
const FIRST_DELAY: Duration = Duration::from_millis(500);
/// A larger response is a failure.
const MAX_RESPONSE_BYTES: usize = 1 << 20;
/// A larger response is not cached, so that the cache is bounded in bytes, too.
const MAX_CACHED_BYTES: usize = 32 << 10;
/// When the cache is full, the least recently used entry is dropped.
const CACHE_ENTRIES: NonZeroUsize = NonZeroUsize::new(8192).expect("it is not zero");

/// A status, and when it was received.
type Cached<S> = (Instant, Arc<S>);

/// Why a webhook gave no status.
#[derive(Debug, thiserror::Error)]
pub(crate) enum WebhookError {
    #[error(transparent)]
    Call(#[from] CallError),
    #[error("invalid webhook response: {0}")]
    Json(#[from] serde_json::Error),
    #[error("invalid webhook response: expected an object of kind {0}")]
    Kind(Value),
    #[error("invalid webhook response: status is not an object")]
    Status,
}

/// A webhook whose reviews have a status of type `S`.
pub(crate) struct ReviewClient<S> {
    client: Client,
    timeout: Duration,
    first_delay: Duration,
    /// By the digest of the review, so that no token is kept.
    cache: Mutex<LruCache<[u8; 32], Cached<S>>>,
    failures: FailureLog,
}

impl<S: DeserializeOwned + Default> ReviewClient<S> {
    pub(crate) fn new(client: Client, timeout: Duration) -> Self {
        Self {
            client: client.with_response_limit(MAX_RESPONSE_BYTES),
            timeout,
            first_delay: FIRST_DELAY,
            cache: Mutex::new(LruCache::new(CACHE_ENTRIES)),
            failures: FailureLog::default(),
        }
    }

    /// Sets the delay before the first retry.
    pub(crate) fn with_first_delay(mut self, delay: Duration) -> Self {
        self.first_delay = delay.min(MAX_TIMEOUT);
        self
    }

    /// Returns the status of a review. It is cached for the time that `ttl` returns; failures never are.
    pub(crate) async fn review(
        &self,
        review: &Value,
        ttl: impl Fn(&S) -> Duration,
    ) -> Result<Arc<S>, WebhookError> {
        let body = Bytes::from(review.to_string());
        let key: [u8; 32] = Sha256::digest(&body).into();
        let cached = self.cache.lock().get(&key).cloned();
        if let Some((at, status)) = cached
            && at.elapsed() < ttl(&status)
        {
            return Ok(status);
        }
        let response = self.post(body).await;
        let decoded =
            response.and_then(|bytes| Ok((decode::<S>(&bytes, &review["kind"])?, bytes.len())));
        let (status, size) = decoded.inspect_err(|error| {
            self.failures
                .warn("call a webhook", self.client.url(), error);
        })?;
        let status = Arc::new(status);
        if size <= MAX_CACHED_BYTES && !ttl(&status).is_zero() {
            self.cache.lock().put(key, (Instant::now(), status.clone()));
        }
        Ok(status)
    }

    async fn post(&self, body: Bytes) -> Result<Bytes, WebhookError> {
        let (start, mut delay, mut attempt) = (Instant::now(), self.first_delay, 1);
        loop {
            match self.client.post(body.clone(), self.timeout).await {
                Err(error)
                    if error.is_transient()
                        && attempt < ATTEMPTS
                        && start.elapsed() < MAX_TIMEOUT => {}
                outcome => return Ok(outcome?),
            }
            let jittered = delay.mul_f64(1.0 + 0.2 * rand::random::<f64>());
            tokio::time::sleep(jittered).await;
            (delay, attempt) = (delay.mul_f64(1.5), attempt + 1);
        }
    }
}

fn decode<S: DeserializeOwned + Default>(body: &[u8], kind: &Value) -> Result<S, WebhookError> {
    let mut response: Value = serde_json::from_slice(body)?;
    remove_nulls(&mut response);
    if !response.is_object()
        || response
            .get("kind")
            .is_some_and(|found| found != kind && found != "")
    {
        return Err(WebhookError::Kind(kind.clone()));
    }
    match response["status"].take() {
        Value::Null => Ok(S::default()),
        status @ Value::Object(_) => Ok(serde_json::from_value(status)?),
        _ => Err(WebhookError::Status),
    }
}
