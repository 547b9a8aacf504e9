//! The audit record of one request: collects what is learned about it, and emits an event at each stage.

use std::net::IpAddr;
use std::sync::Arc;

use http::header::CONTENT_TYPE;
use http::request::Parts;
use http::{HeaderMap, Response, StatusCode};
use http_body_util::BodyExt as _;
use jiff::Timestamp;
use parking_lot::Mutex;
use serde_json::{Map, Value, json};

use super::backend::Pending;
use super::event::{Event, UserInfo};
use super::policy::{Level, Stage, Verdict};
use super::{Auditor, objects};
use crate::annotations::Annotations;
use crate::authn::User;
use crate::chain::info::Info;
use crate::serve::{Body, Peer, Tunnel};

const USER_AGENT_MAX: usize = 1024;
/// The annotations that hold a mutating webhook's patch, and so need the level `Request`.
const PATCH_ANNOTATIONS: &str = "patch.webhook.admission.k8s.io/";

/// Where a response comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Source {
    Local,
    /// A watch, a log or a tunnel.
    LongRunning,
    /// An extension API server, which records its own objects.
    Aggregated,
}

/// One audited request. `ResponseComplete` is emitted at the latest when it is dropped.
pub(crate) struct Record {
    auditor: Arc<Auditor>,
    info: Info,
    source: Source,
    pub(super) annotations: Annotations,
    state: Mutex<State>,
}

struct State {
    /// `None` until the request is authenticated.
    verdict: Option<Verdict>,
    event: Event,
    is_complete: bool,
}

impl Record {
    pub(crate) fn new(auditor: Arc<Auditor>, parts: &Parts, info: &Info, source: Source) -> Self {
        let header = |name: &str| {
            let value = parts.headers.get(name).map(http::HeaderValue::as_bytes);
            value.unwrap_or_default()
        };
        let user_agent = match header("user-agent").split_at_checked(USER_AGENT_MAX) {
            Some((kept, [_, ..])) => format!("{}...TRUNCATED", String::from_utf8_lossy(kept)),
            _ => String::from_utf8_lossy(header("user-agent")).into_owned(),
        };
        let mut object_ref = Map::new();
        for (field, value) in [
            ("resource", &info.resource),
            ("subresource", &info.subresource),
            ("namespace", &info.namespace),
            ("name", &info.name),
            ("apiGroup", &info.group),
            ("apiVersion", &info.version),
        ] {
            fill(&mut object_ref, field, value);
        }
        let peer = parts.extensions.get::<Peer>().and_then(|peer| peer.address);
        let uri = parts.uri.path_and_query().map(ToString::to_string);
        let now = Timestamp::now();
        let event = Event {
            level: Level::None,
            id: String::from_utf8_lossy(header("audit-id")).into_owned(),
            stage: Stage::RequestReceived,
            uri: uri.unwrap_or_default(),
            verb: info.verb,
            user: UserInfo::default(),
            impersonated_user: None,
            authentication_metadata: Value::Null,
            source_ips: source_ips(&parts.headers, peer.map(|address| address.ip())),
            user_agent,
            object_ref,
            response_status: Value::Null,
            request_object: None,
            response_object: None,
            request_received_timestamp: now,
            stage_timestamp: now,
            annotations: std::collections::BTreeMap::new(),
        };
        Self {
            auditor,
            info: info.clone(),
            source,
            annotations: Annotations::default(),
            state: Mutex::new(State {
                verdict: None,
                event,
                is_complete: false,
            }),
        }
    }

    /// Records the response, and emits the events that must precede it.
    pub(crate) async fn respond(self: Arc<Self>, response: Response<Body>) -> Response<Body> {
        let is_authenticated = self.state.lock().verdict.is_some();
        if !is_authenticated && response.status() == StatusCode::UNAUTHORIZED {
            self.evaluate(&User::default());
        }
        if self.state.lock().event.level == Level::None {
            return response;
        }
        let mut response = self.record_response(response).await;
        if !is_authenticated || self.source != Source::LongRunning {
            self.state.lock().is_complete = true;
            // In Kubernetes, too, this is the only stage of a failed authentication.
            let stage = match is_authenticated {
                true => Stage::ResponseComplete,
                false => Stage::ResponseStarted,
            };
            self.emit(stage).await;
            return response;
        }
        self.emit(Stage::ResponseStarted).await;
        if let Some(tunnel) = response.extensions_mut().remove::<Tunnel>() {
            let record = self.clone();
            tokio::spawn(async move {
                tunnel.closed().await;
                drop(record);
            });
        }
        response.map(|body| {
            let body = body.map_frame(move |frame| {
                // The record lives as long as the body does.
                let _record = &self;
                frame
            });
            body.boxed_unsync()
        })
    }

    /// Emits `RequestReceived`. Returns false if the request must fail because the event was lost.
    pub(super) async fn received(&self, user: &User) -> bool {
        self.evaluate(user);
        let is_stored = self.emit(Stage::RequestReceived).await;
        if !is_stored {
            self.auditor.rejected.inc();
            self.state.lock().event.level = Level::None;
        }
        is_stored
    }

    pub(super) fn impersonated(&self, user: &User, mode: &str) {
        let event = &mut self.state.lock().event;
        event.impersonated_user = Some(user.into());
        if !mode.is_empty() {
            let verb = format!("impersonate:{mode}");
            event.authentication_metadata = json!({"impersonationConstraint": verb});
        }
    }

    pub(super) fn request_body(&self, body: &[u8]) {
        let is_patch = self.info.verb == "patch";
        let is_delete = matches!(self.info.verb, "delete" | "deletecollection");
        let event = &mut self.state.lock().event;
        if event.level < Level::Request || !(is_patch || is_delete) {
            return;
        }
        match objects::decode(body, true) {
            Some(Value::Object(mut options)) if is_delete => {
                options.entry("kind").or_insert("DeleteOptions".into());
                let version = options.entry("apiVersion");
                version.or_insert("meta.k8s.io/__internal".into());
                event.request_object = objects::encode(options.into(), false);
            }
            Some(patch) if patch.is_object() || patch.is_array() => {
                event.request_object = objects::encode(patch, false);
            }
            _ => {}
        }
    }

    pub(super) fn request_object(&self, object: &Value) {
        let state = &mut *self.state.lock();
        let event = &mut state.event;
        // A later object is one that admission has changed.
        if !matches!(self.info.verb, "create" | "update") || event.request_object.is_some() {
            return;
        }
        for field in ["namespace", "name", "uid", "resourceVersion"] {
            let value = crate::object::metadata_str(object, field);
            fill(&mut event.object_ref, field, value);
        }
        if let Some(verdict) = state
            .verdict
            .as_ref()
            .filter(|it| it.level >= Level::Request)
        {
            event.request_object = objects::encode(object.clone(), verdict.omit_managed_fields);
        }
    }

    pub(super) fn has_bodies(&self) -> bool {
        let state = self.state.lock();
        state
            .verdict
            .as_ref()
            .is_none_or(|it| it.level >= Level::Request)
    }

    fn evaluate(&self, user: &User) {
        let verdict = self.auditor.policy.evaluate(user, &self.info);
        let level = format!("{:?}", verdict.level);
        self.auditor.levels.with_label_values(&[&level]).inc();
        let mut state = self.state.lock();
        (state.event.level, state.event.user) = (verdict.level, user.into());
        state.verdict = Some(verdict);
    }

    /// Records the status of a response, and its object if the level includes that.
    async fn record_response(&self, response: Response<Body>) -> Response<Body> {
        let code = response.status().as_u16();
        let verdict = {
            let mut state = self.state.lock();
            state.event.response_status = json!({"metadata": {}, "code": code});
            state.verdict.clone().unwrap_or_default()
        };
        let wants_object = verdict.level == Level::RequestResponse;
        let media = response.headers().get(CONTENT_TYPE);
        let media = media.and_then(|it| it.to_str().ok()).unwrap_or_default();
        let is_yaml = media.starts_with("application/yaml");
        // An error that comes through a proxy may be a stream without end.
        let is_whole = http_body::Body::size_hint(response.body())
            .exact()
            .is_some();
        let is_needed = match self.source {
            _ if code >= 400 => is_whole,
            Source::Local if wants_object => self.info.path.starts_with("/api"),
            Source::Local => self.may_succeed_with_status(),
            Source::LongRunning | Source::Aggregated => false,
        };
        if !is_needed || !media.starts_with("application/") {
            return response;
        }
        let (parts, body) = response.into_parts();
        let (body, bytes) = objects::read_ahead(body).await;
        let object = bytes.as_ref().and_then(|it| objects::decode(it, is_yaml));
        let event = &mut self.state.lock().event;
        if bytes.is_none() {
            event.mark_truncated();
        }
        if let Some(object) = object.filter(|object| object["kind"].is_string()) {
            if object["kind"] == "Status" && object["apiVersion"] == "v1" {
                for field in ["status", "message", "reason", "details"] {
                    if let Some(value) = object.get(field) {
                        event.response_status[field] = value.clone();
                    }
                }
            }
            if wants_object {
                event.response_object = objects::encode(object, verdict.omit_managed_fields);
            }
        }
        Response::from_parts(parts, body)
    }

    fn may_succeed_with_status(&self) -> bool {
        self.info.verb == "delete"
            || self.info.resource == "bindings"
            || matches!(&*self.info.subresource, "binding" | "eviction")
    }

    /// Emits an event, and waits for the backends in a blocking mode. Returns false if a strict one lost it.
    async fn emit(&self, stage: Stage) -> bool {
        let mut is_stored = true;
        for pending in self.submit(stage) {
            is_stored &= pending.await;
        }
        is_stored
    }

    fn submit(&self, stage: Stage) -> Vec<Pending> {
        let state = &mut *self.state.lock();
        let event = &mut state.event;
        let is_omitted = |verdict: &Verdict| verdict.omit_stages.contains(&stage);
        if event.level == Level::None || state.verdict.as_ref().is_none_or(is_omitted) {
            return Vec::new();
        }
        event.stage = stage;
        if stage != Stage::RequestReceived {
            event.stage_timestamp = Timestamp::now();
        }
        let mut annotations = self.annotations.snapshot();
        annotations
            .retain(|key, _| event.level >= Level::Request || !key.starts_with(PATCH_ANNOTATIONS));
        event.annotations.append(&mut annotations);
        self.auditor.events.inc();
        let backends = self.auditor.backends.iter();
        backends.filter_map(|it| it.submit(event)).collect()
    }
}

impl Drop for Record {
    fn drop(&mut self) {
        let state = self.state.get_mut();
        if state.is_complete {
            return;
        }
        if state.event.response_status.is_null() {
            state.event.response_status = json!({"metadata": {}, "status": "Success", "message": "Connection closed early", "code": 200});
        }
        // A destructor cannot wait for the backends.
        drop(self.submit(Stage::ResponseComplete));
    }
}

/// Sets a field unless it is set or the value is empty.
fn fill(fields: &mut Map<String, Value>, field: &str, value: &str) {
    if !value.is_empty() {
        fields.entry(field).or_insert_with(|| value.into());
    }
}

/// Returns the addresses that proxies report, which a client can forge, and last that of the connection.
fn source_ips(headers: &HeaderMap, peer: Option<IpAddr>) -> Vec<String> {
    let ips = |name: &str| {
        let list = headers.get(name).and_then(|it| it.to_str().ok());
        let list = list.unwrap_or_default().split(',');
        list.filter_map(|ip| ip.trim().parse::<IpAddr>().ok())
    };
    let mut all: Vec<IpAddr> = ips("x-forwarded-for").collect();
    let real = ips("x-real-ip").next().filter(|ip| !all.contains(ip));
    all.extend(real);
    let peer = peer.map(|ip| ip.to_canonical());
    let peer = peer.filter(|ip| all.last() != Some(ip));
    all.iter().chain(&peer).map(IpAddr::to_string).collect()
}
