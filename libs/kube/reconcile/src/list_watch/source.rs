//! The requests of the list-watch loop, as a state machine that does not depend on the kind and is compiled once.
//!
//! ```text
//! Start ─▶ List, page by page ─▶ Watch, line by line and one after the other
//!   ▲          ▼                   ▼   ▲ with a resume token
//!   └───────── Failed, after a backoff ┘
//! ```

use std::borrow::Cow;
use std::convert::Infallible;

use faults::Unit;
use futures::future::BoxFuture;
use http::HeaderValue;
use kube::Client;
use kube::api::{ListParams, WatchParams};
use kube::core::{Request, Status};
use kube::runtime::watcher::Config;
use serde::Deserialize;
use serde_json::value::RawValue;
use tokio::time::timeout;

use super::{Event, ManagedFields};
use crate::client::REQUEST_TIMEOUT;
use crate::client::retry::Retry;
use crate::client::watch::{RESUME_HEADER, TOLERANCE, Watch, WatchClient};
use crate::{Error, decode};

/// The type of the events that carry resume tokens.
const RESUME_EVENT: &str = "RESUME";
/// Lets Pintle's API server leave `metadata.managedFields` out, and break the line after each item of a list.
const SKIPS_MANAGED_FIELDS: &str = "pintle-skips-managed-fields";

/// Receives what a [`Source`] has read.
pub(super) trait Sink {
    /// Decodes and reports an object, and returns its resource version.
    fn apply(&mut self, object: &str) -> serde_json::Result<Option<String>>;
    /// Reports any other event.
    fn notify(&mut self, event: Event<Infallible>);
}

/// The result of [`Source::read`], to be passed to [`Source::report`].
pub(super) enum Input {
    ListStarted,
    Page(String),
    Line(String),
}

pub(super) struct Source {
    /// The collection, for logs.
    name: String,
    requests: Request,
    client: WatchClient,
    config: Config,
    is_metadata_only: bool,
    managed_fields: ManagedFields,
    retry: Retry,
    state: State,
    /// The resource version that has been reported; `None` until the list is complete.
    version: Option<String>,
    /// The server's resume token, if it covers all events that have been reported.
    resume_token: Option<HeaderValue>,
}

enum State {
    Start,
    /// With the continue token of the next page.
    List(Option<String>),
    Watch(Option<Watch>),
    Failed(Error),
}

impl Source {
    pub(super) fn new(
        client: Client,
        path: String,
        config: Config,
        is_metadata_only: bool,
        managed_fields: ManagedFields,
    ) -> Self {
        Self {
            name: match &config.field_selector {
                Some(fields) => format!("{path}?fieldSelector={fields}"),
                None => path.clone(),
            },
            requests: Request::new(path),
            client: WatchClient::new(client),
            config,
            is_metadata_only,
            managed_fields,
            retry: Retry::default(),
            state: State::Start,
            version: None,
            resume_token: None,
        }
    }

    /// Waits for the next input, and retries all failures.
    pub(super) fn read(&mut self) -> BoxFuture<'_, Input> {
        Box::pin(async move {
            loop {
                match self.step().await {
                    Ok(Some(input)) => return input,
                    Ok(None) => {}
                    Err(error) => self.state = State::Failed(error),
                }
            }
        })
    }

    /// Passes the events of an input to `sink`.
    pub(super) fn report(&mut self, input: Input, sink: &mut dyn Sink) {
        let reported = match input {
            Input::ListStarted => return sink.notify(Event::ListStarted),
            Input::Page(text) => self.report_page(&text, sink),
            Input::Line(line) if line.trim().is_empty() => Ok(()),
            Input::Line(line) => self.report_frame(&line, sink),
        };
        if let Err(error) = reported {
            self.state = State::Failed(error);
        }
    }

    async fn step(&mut self) -> Result<Option<Input>, Error> {
        match std::mem::replace(&mut self.state, State::Start) {
            State::Start => {
                (self.state, self.version) = (State::List(None), None);
                return Ok(Some(Input::ListStarted));
            }
            // Boxed, since the future of each line would otherwise be as large as that of a request.
            State::List(token) => return Ok(Some(Input::Page(Box::pin(self.list(token)).await?))),
            State::Watch(None) => return Box::pin(self.watch()).await,
            State::Watch(Some(mut watch)) => {
                if let Some(line) = watch.read_line().await? {
                    self.state = State::Watch(Some(watch));
                    return Ok(Some(Input::Line(line)));
                }
                watch.check_ended_on_time()?;
                self.retry.ended(&self.name);
                self.state = State::Watch(None);
            }
            State::Failed(error) => {
                self.resume_token.take_if(|_| !is_interruption(&error));
                tokio::time::sleep(self.retry.failed(&self.name, &error)).await;
                if self.resume_token.is_some() {
                    self.state = State::Watch(None);
                }
            }
        }
        Ok(None)
    }

    fn with_headers(&self, mut request: http::Request<Vec<u8>>) -> http::Request<Vec<u8>> {
        if self.managed_fields == ManagedFields::Drop {
            let value = HeaderValue::from_static("true");
            request.headers_mut().insert(SKIPS_MANAGED_FIELDS, value);
        }
        request
    }

    async fn list(&mut self, continue_token: Option<String>) -> Result<String, Error> {
        let params = ListParams {
            label_selector: self.config.label_selector.clone(),
            field_selector: self.config.field_selector.clone(),
            limit: self.config.page_size,
            continue_token,
            ..ListParams::default()
        };
        let request = if self.is_metadata_only {
            self.requests.list_metadata(&params)
        } else {
            self.requests.list(&params)
        };
        let request = self.with_headers(request.map_err(kube::Error::BuildRequest)?);
        let text = timeout(REQUEST_TIMEOUT, self.client.list(request)).await;
        text.map_err(|_| Error::timeout(REQUEST_TIMEOUT))?
    }

    /// Opens a watch. If it resumes another, returns the line that confirms this.
    async fn watch(&mut self) -> Result<Option<Input>, Error> {
        let seconds = self.config.timeout.filter(|seconds| *seconds > 0);
        let seconds = seconds.unwrap_or_else(|| self.client.watch_seconds());
        let params = WatchParams {
            label_selector: self.config.label_selector.clone(),
            field_selector: self.config.field_selector.clone(),
            timeout: Some(seconds),
            bookmarks: self.config.bookmarks,
            ..WatchParams::default()
        };
        let version = self.version.as_deref().unwrap_or_default();
        let request = if self.is_metadata_only {
            self.requests.watch_metadata(&params, version)
        } else {
            self.requests.watch(&params, version)
        };
        let mut request = self.with_headers(request.map_err(kube::Error::BuildRequest)?);
        let mut token = self
            .resume_token
            .clone()
            .unwrap_or(HeaderValue::from_static("new"));
        // This keeps it out of HTTP/2's header table, where each entry holds a 4 KiB buffer of the server.
        token.set_sensitive(true);
        request.headers_mut().insert(RESUME_HEADER, token);
        let mut watch = self.client.watch(request, seconds).await?;
        self.retry.accepted();
        self.resume_token.take_if(|_| watch.is_bundled());
        let confirmation = match self.resume_token {
            Some(_) => Some(Input::Line(read_confirmation(&mut watch).await?)),
            None => None,
        };
        self.state = State::Watch(Some(watch));
        Ok(confirmation)
    }

    fn report_page(&mut self, text: &str, sink: &mut dyn Sink) -> Result<(), Error> {
        let (ends, inner) = split_page(text);
        let page: decode::Page<'_> = serde_json::from_str(&ends).map_err(malformed)?;
        let mut outer = page.items.iter().flatten().map(|item| item.get());
        for item in outer.next().into_iter().chain(inner).chain(outer) {
            self.apply(item, sink)?;
        }
        self.state = match page.metadata.continue_.filter(|next| !next.is_empty()) {
            Some(token) => State::List(Some(token)),
            None => {
                let version = page.metadata.resource_version.unwrap_or_default();
                sink.notify(Event::ListDone(version.clone()));
                self.version = Some(version);
                State::Watch(None)
            }
        };
        Ok(())
    }

    fn report_frame(&mut self, line: &str, sink: &mut dyn Sink) -> Result<(), Error> {
        let (kind, object) = split_frame(line)?;
        let identity = || decode::identity(object).map_err(malformed);
        if kind != "BOOKMARK" {
            self.resume_token = None;
        }
        let reached = match kind {
            RESUME_EVENT => {
                #[derive(Deserialize)]
                struct Resume<'a> {
                    token: &'a str,
                }
                let Resume { token } = serde_json::from_str(object).map_err(malformed)?;
                self.resume_token = token.parse().ok();
                None
            }
            "ADDED" | "MODIFIED" => self.apply(object, sink)?,
            "DELETED" => {
                let identity = identity()?;
                let reached = identity.resource_version.clone();
                let name = self.name_of(object);
                let notify = || sink.notify(Event::Deleted(identity));
                let _ = faults::catch(Unit::Informer, &name, notify);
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
            self.version = Some(reached);
        }
        Ok(())
    }

    /// Reports one object and returns its resource version. One that causes a panic counts as undecodable.
    fn apply(&self, object: &str, sink: &mut dyn Sink) -> Result<Option<String>, Error> {
        let name = self.name_of(object);
        match faults::catch(Unit::Informer, &name, || sink.apply(object)) {
            Ok(Ok(version)) => return Ok(version),
            Ok(Err(error)) => {
                // The message can quote a value of any length.
                let cause = format!("{:.200}", error.to_string());
                self.retry.failures.warn("decode an object", &name, cause);
            }
            Err(_) => {}
        }
        let identity = decode::identity(object).map_err(malformed)?;
        let version = identity.resource_version.clone();
        sink.notify(Event::Undecodable(identity));
        Ok(version)
    }

    fn name_of<'a>(&'a self, object: &'a str) -> ObjectName<'a> {
        let resource = &self.name;
        ObjectName { resource, object }
    }
}

/// Names an object in the log. Its JSON is decoded only then.
struct ObjectName<'a> {
    resource: &'a str,
    object: &'a str,
}

impl std::fmt::Display for ObjectName<'_> {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let identity = decode::identity(self.object).unwrap_or_default();
        if let Some(namespace) = identity.namespace {
            write!(out, "{namespace}/")?;
        }
        let name = identity.name.unwrap_or_default();
        write!(out, "{name} of {}", self.resource)
    }
}

/// Reads the first line, which must have a resume token. A server that ignores tokens sends something else, or nothing.
async fn read_confirmation(watch: &mut Watch) -> Result<String, Error> {
    let line = timeout(TOLERANCE, watch.read_line())
        .await
        .unwrap_or(Ok(None))?;
    line.filter(|line| matches!(split_frame(line), Ok((RESUME_EVENT, _))))
        .ok_or_else(|| Error::Malformed("the server did not confirm the resume token".to_owned()))
}

/// Whether the server was unreachable or busy, so that the same watch may succeed later.
fn is_interruption(error: &Error) -> bool {
    matches!(error, Error::Call(_)) && matches!(error.code(), None | Some(429 | 502..=504))
}

/// Takes out the items that have a line to themselves, and so need no scan for their ends. From Pintle's API server,
/// those are all but the first and the last. Returns the rest of the page, and those items.
fn split_page(text: &str) -> (Cow<'_, str>, Vec<&str>) {
    let lines: Vec<&str> = text.split('\n').filter(|it| !it.is_empty()).collect();
    let item = |line: &&'_ str| line.starts_with('{') && line.ends_with("},");
    match lines.as_slice() {
        [first, inner @ .., last] if item(first) && inner.iter().all(item) => {
            let inner = inner.iter().map(|line| line.trim_end_matches(','));
            ([*first, *last].concat().into(), inner.collect())
        }
        _ => (text.into(), Vec::new()),
    }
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

fn malformed(error: serde_json::Error) -> Error {
    Error::Malformed(format!("malformed response: {:.200}", error.to_string()))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn only_items_on_lines_of_their_own_are_taken_out_of_a_page() {
        let items = [1, 2, 3, 4].map(|it| json!({"a": [{"b": "},\n{"}, {"c": it}]}));
        let texts = items.each_ref().map(Value::to_string);
        let by_line = format!("{{\"items\":[{}]}}\n", texts.join(",\n"));
        let (ends, inner) = split_page(&by_line);
        assert_eq!(ends, json!({"items": [items[0], items[3]]}).to_string());
        assert_eq!(inner, texts[1..3]);

        let page = json!({"items": items});
        for whole in [format!("{page}\n"), format!("{page:#}\n")] {
            assert_eq!(split_page(&whole), (whole.as_str().into(), Vec::new()));
        }
    }
}
