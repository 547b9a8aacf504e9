//! The list-watch loop behind every informer, including the controllers' shared informers.
//!
//! A watch is resumed from its last resource version only if the server ended it at the requested timeout. Any
//! other end starts a new list: the server may have restarted on a restored store, where the old version is
//! expired, lies in the future or belongs to another history, and a watch from a future version is accepted
//! and stays empty. A watch that outlasts its timeout has a dead connection.
//!
//! Objects are decoded one by one, so one that cannot be decoded does not affect the others.

#[cfg(test)]
mod tests;

use std::time::Duration;

use failures::FailureLog;
use futures::AsyncBufReadExt as _;
use kube::api::{Api, ListParams, WatchParams};
use kube::core::{ObjectMeta, Request, Status};
use kube::runtime::watcher::Config;
use kube::{Client, Resource};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use tokio::time::{Instant, timeout, timeout_at};

use crate::client::REQUEST_TIMEOUT;
use crate::{Error, decode};

/// The `timeoutSeconds` of a watch, random so that watches do not all reconnect at once. It bounds how long a
/// dead connection goes unnoticed; bookmarks cannot, since servers do not guarantee them.
const WATCH_SECONDS: std::ops::Range<u32> = 40..55;
/// How far from that timeout the end of a watch may arrive.
const TOLERANCE: Duration = Duration::from_secs(5);
/// How long the server may take to accept a watch.
const ACCEPT_TIMEOUT: Duration = Duration::from_secs(30);
/// A watch that stayed open this long resets the backoff.
const HEALTHY_AFTER: Duration = Duration::from_secs(1);
/// The first backoff; it doubles with each failure.
const MIN_BACKOFF: Duration = Duration::from_millis(100);
/// The longest backoff while the server is unreachable, when attempts cost it nothing.
const MAX_BACKOFF_UNREACHABLE: Duration = Duration::from_secs(5);
/// The longest backoff otherwise.
const MAX_BACKOFF: Duration = Duration::from_secs(30);
const ACTION: &str = "list and watch";

/// What a list or a watch reports.
#[derive(Debug)]
pub enum Event<K> {
    /// A list is about to be requested. It supersedes everything reported so far, even at a lower version.
    ListStarted,
    /// The list is complete at this resource version. Objects not reported since it started no longer exist.
    ListDone(String),
    /// An object was listed, added or modified.
    Applied(K),
    /// As `Applied`, for an object that cannot be decoded. It exists and must not be treated as deleted. Only
    /// name, namespace, UID, resource version and owners are set.
    Undecodable(ObjectMeta),
    /// An object was deleted. The same fields are set.
    Deleted(ObjectMeta),
}

/// Lists and watches for as long as it is polled, retrying all failures with backoff. The selectors, page size,
/// timeout and bookmarks of `config` apply; lists are always consistent reads.
pub async fn run<K>(api: Api<K>, config: Config, handle: impl FnMut(Event<K>))
where
    K: Resource + DeserializeOwned,
{
    run_with(api, config, ManagedFields::Keep, handle).await;
}

/// Whether objects are reported with `metadata.managedFields`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ManagedFields {
    /// They are decoded.
    Keep,
    /// They are skipped, which halves the cost of a pod.
    Drop,
}

/// As [`run`], with a choice of what is decoded.
pub async fn run_with<K>(
    api: Api<K>,
    config: Config,
    managed_fields: ManagedFields,
    handle: impl FnMut(Event<K>),
) where
    K: Resource + DeserializeOwned,
{
    let path = api.resource_url().to_owned();
    let mut source = Source {
        name: match &config.field_selector {
            Some(fields) => format!("{path}?fieldSelector={fields}"),
            None => path.clone(),
        },
        requests: Request::new(path),
        client: api.into_client(),
        config,
        managed_fields,
        handle,
        failures: FailureLog::default(),
        backoff: MIN_BACKOFF,
    };
    loop {
        let (error, is_listed) = match source.list().await {
            Ok(version) => (source.watch_from(version).await, true),
            Err(error) => (error, false),
        };
        if error.is_timeout() {
            source.failures.warn(ACTION, &source.name, &error);
        } else {
            source.failures.transient(ACTION, &source.name, &error);
        }
        let is_unreachable =
            !is_listed && matches!(error, Error::Call(_)) && error.code().is_none();
        let backoff = source.backoff.min(if is_unreachable {
            MAX_BACKOFF_UNREACHABLE
        } else {
            MAX_BACKOFF
        });
        tokio::time::sleep(backoff.mul_f64(rand::random_range(0.5..1.0))).await;
        source.backoff = backoff * 2;
    }
}

struct Source<F> {
    /// The collection, for logs.
    name: String,
    requests: Request,
    client: Client,
    config: Config,
    managed_fields: ManagedFields,
    handle: F,
    failures: FailureLog,
    backoff: Duration,
}

/// Splits a line of a watch into the event's type and object.
fn split_frame(line: &str) -> Result<(&str, &str), Error> {
    #[derive(Deserialize)]
    struct Frame<'a> {
        r#type: &'a str,
        #[serde(borrow)]
        object: &'a RawValue,
    }
    // API servers write exactly this form, in which the object need not be scanned for its end.
    let usual = || {
        let (kind, rest) = line.strip_prefix(r#"{"type":""#)?.split_once('"')?;
        let object = rest.strip_prefix(r#","object":"#)?.strip_suffix("}\n")?;
        object.ends_with('}').then_some((kind, object))
    };
    if let Some(parts) = usual() {
        return Ok(parts);
    }
    let frame: Frame<'_> = serde_json::from_str(line).map_err(malformed)?;
    Ok((frame.r#type, frame.object.get()))
}

impl<F> Source<F> {
    /// Reports all objects and returns the resource version of the list.
    async fn list<K>(&mut self) -> Result<String, Error>
    where
        K: Resource + DeserializeOwned,
        F: FnMut(Event<K>),
    {
        (self.handle)(Event::ListStarted);
        let mut params = ListParams {
            label_selector: self.config.label_selector.clone(),
            field_selector: self.config.field_selector.clone(),
            limit: self.config.page_size,
            ..ListParams::default()
        };
        loop {
            let request = if K::metadata_api() {
                self.requests.list_metadata(&params)
            } else {
                self.requests.list(&params)
            };
            let request = request.map_err(kube::Error::BuildRequest)?;
            let text = timeout(REQUEST_TIMEOUT, self.client.request_text(request)).await;
            let text = text.map_err(|_| Error::timeout(REQUEST_TIMEOUT))??;
            let page: decode::Page<'_> = serde_json::from_str(&text).map_err(malformed)?;
            for item in page.items.unwrap_or_default() {
                self.apply(item.get())?;
            }
            params.continue_token = page.metadata.continue_.filter(|next| !next.is_empty());
            if params.continue_token.is_none() {
                let version = page.metadata.resource_version.unwrap_or_default();
                (self.handle)(Event::ListDone(version.clone()));
                return Ok(version);
            }
        }
    }

    /// Runs one watch after the other until one fails.
    async fn watch_from<K>(&mut self, mut version: String) -> Error
    where
        K: Resource + DeserializeOwned,
        F: FnMut(Event<K>),
    {
        loop {
            let started = Instant::now();
            let result = self.watch(&mut version, started).await;
            if started.elapsed() >= HEALTHY_AFTER {
                self.backoff = MIN_BACKOFF;
                if !result.as_ref().is_err_and(Error::is_timeout) {
                    self.failures.clear(ACTION, &self.name);
                }
            }
            if let Err(error) = result {
                return error;
            }
        }
    }

    /// Reports changes after `version` and advances it. Succeeds if the server ends the watch on time.
    async fn watch<K>(&mut self, version: &mut String, started: Instant) -> Result<(), Error>
    where
        K: Resource + DeserializeOwned,
        F: FnMut(Event<K>),
    {
        let seconds = self.config.timeout.filter(|seconds| *seconds > 0);
        let seconds = seconds.unwrap_or_else(|| rand::random_range(WATCH_SECONDS));
        let params = WatchParams {
            label_selector: self.config.label_selector.clone(),
            field_selector: self.config.field_selector.clone(),
            timeout: Some(seconds),
            bookmarks: self.config.bookmarks,
            ..WatchParams::default()
        };
        let request = if K::metadata_api() {
            self.requests.watch_metadata(&params, version)
        } else {
            self.requests.watch(&params, version)
        };
        let request = request.map_err(kube::Error::BuildRequest)?;
        let body = timeout(ACCEPT_TIMEOUT, self.client.request_stream(request)).await;
        let mut body = Box::pin(body.map_err(|_| Error::timeout(ACCEPT_TIMEOUT))??);
        let duration = Duration::from_secs(seconds.into());
        let end = Instant::now() + duration;
        loop {
            // A backlog of events may delay the end.
            let waiting = Instant::now();
            let mut line = String::new();
            let read = timeout_at(end.max(waiting) + TOLERANCE, body.read_line(&mut line)).await;
            let read = read.map_err(|_| Error::timeout(waiting.elapsed()))?;
            if read.map_err(kube::Error::ReadEvents)? == 0 {
                break;
            }
            if !line.trim().is_empty() {
                self.frame(&line, version)?;
            }
        }
        if started.elapsed() < duration.saturating_sub(TOLERANCE).max(HEALTHY_AFTER) {
            let cause = std::io::Error::other("the server closed the watch early");
            return Err(kube::Error::ReadEvents(cause).into());
        }
        Ok(())
    }

    fn frame<K>(&mut self, line: &str, version: &mut String) -> Result<(), Error>
    where
        K: Resource + DeserializeOwned,
        F: FnMut(Event<K>),
    {
        let (kind, object) = split_frame(line)?;
        let identity = || decode::identity(object).map_err(malformed);
        let reached = match kind {
            "ADDED" | "MODIFIED" => self.apply(object)?,
            "DELETED" => {
                let identity = identity()?;
                let reached = identity.resource_version.clone();
                (self.handle)(Event::Deleted(identity));
                reached
            }
            "BOOKMARK" => identity()?.resource_version,
            "ERROR" => {
                let status: Status = serde_json::from_str(object).map_err(malformed)?;
                return Err(kube::Error::Api(Box::new(status)).into());
            }
            other => return Err(Error::Malformed(format!("unknown event type {other:?}"))),
        };
        if let Some(reached) = reached.filter(|reached| !reached.is_empty()) {
            *version = reached;
        }
        Ok(())
    }

    /// Reports one object and returns its resource version.
    fn apply<K>(&mut self, object: &str) -> Result<Option<String>, Error>
    where
        K: Resource + DeserializeOwned,
        F: FnMut(Event<K>),
    {
        let decoded: Result<K, _> = match self.managed_fields {
            ManagedFields::Keep => decode::object(object),
            ManagedFields::Drop => decode::without_managed_fields(object),
        };
        let (version, event) = match decoded {
            Ok(object) => (
                object.meta().resource_version.clone(),
                Event::Applied(object),
            ),
            Err(error) => {
                let identity = decode::identity(object).map_err(malformed)?;
                let name = identity.name.as_deref().unwrap_or_default();
                let object = match &identity.namespace {
                    Some(namespace) => format!("{namespace}/{name} of {}", self.name),
                    None => format!("{name} of {}", self.name),
                };
                // The message can quote a value of any length.
                let cause = format!("{:.200}", error.to_string());
                self.failures.warn("decode an object", object, cause);
                (
                    identity.resource_version.clone(),
                    Event::Undecodable(identity),
                )
            }
        };
        (self.handle)(event);
        Ok(version)
    }
}

fn malformed(error: serde_json::Error) -> Error {
    Error::Malformed(format!("malformed response: {:.200}", error.to_string()))
}
