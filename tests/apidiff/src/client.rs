//! Sends a request, and decodes the response to a JSON value whatever its encoding.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Context;
use api::schema::builtin;
use api::wire::{self, envelope};
use serde_json::{Value, json};

use crate::episode::{Body, JSON, PROTOBUF, Step, YAML};
use crate::target::type_of;

/// The token of a member of `system:masters`.
pub(crate) const ADMIN: &str = "admin-token";
/// The token of a user without permissions.
pub(crate) const GUEST: &str = "guest-token";

/// An HTTPS client for one server.
pub(crate) struct Client {
    http: reqwest::Client,
    base: String,
}

impl Client {
    pub(crate) fn new(port: u16, ca: &str) -> anyhow::Result<Self> {
        // It fails only if a provider is installed already.
        drop(rustls::crypto::ring::default_provider().install_default());
        let http = reqwest::Client::builder()
            .tls_certs_only([reqwest::Certificate::from_pem(ca.as_bytes())?])
            .no_proxy()
            .redirect(reqwest::redirect::Policy::none())
            .user_agent("apidiff/1.0")
            .read_timeout(Duration::from_secs(30))
            .build()?;
        let base = format!("https://127.0.0.1:{port}");
        Ok(Self { http, base })
    }

    /// The response as `{code, headers, body}`. A failed connection is a response with code 0.
    pub(crate) async fn send(&self, step: &Step) -> Value {
        let response = async {
            let response = self.open(step).await?;
            let head = head(&response);
            anyhow::Ok(with_body(head, step, &response.bytes().await?))
        };
        response.await.unwrap_or_else(|error| failure(&error))
    }

    /// Sends the request, and returns when the response headers have arrived.
    pub(crate) async fn open(&self, step: &Step) -> anyhow::Result<reqwest::Response> {
        let mut query = form_urlencoded::Serializer::new(String::new());
        query.extend_pairs(
            step.query
                .iter()
                .map(|pair| pair.split_once('=').unwrap_or((pair, ""))),
        );
        let query = query.finish();
        let url = format!(
            "{}{}{}{query}",
            self.base,
            step.path,
            if query.is_empty() { "" } else { "?" }
        );
        let mut headers = BTreeMap::from([
            ("authorization", format!("Bearer {ADMIN}")),
            ("accept", JSON.to_owned()),
        ]);
        headers.extend(step.headers.iter().cloned());
        let content_type = headers.get("content-type").map_or("", String::as_str);
        let body = match &step.body {
            Body::None => None,
            Body::Text(text) => Some(text.clone().into_bytes()),
            Body::Value(value) | Body::Current(value) if content_type == YAML => {
                Some(wire::yaml::write(value).into_bytes())
            }
            Body::Value(value) | Body::Current(value) if content_type == PROTOBUF => {
                protobuf(value).or_else(|| {
                    // Protobuf cannot express a value of the wrong type.
                    headers.insert("content-type", JSON.to_owned());
                    Some(value.to_string().into_bytes())
                })
            }
            Body::Value(value) | Body::Current(value) => Some(value.to_string().into_bytes()),
        };
        let mut request = self.http.request(step.method.parse()?, url);
        for (name, value) in headers.into_iter().filter(|(_, value)| !value.is_empty()) {
            request = request.header(name, value);
        }
        if let Some(body) = body {
            request = request.body(body);
        }
        request.send().await.context("send the request")
    }
}

/// The status code and headers.
pub(crate) fn head(response: &reqwest::Response) -> Value {
    let mut headers: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (name, value) in response.headers() {
        let value = String::from_utf8_lossy(value.as_bytes()).into_owned();
        headers.entry(name.as_str()).or_default().push(value);
    }
    json!({"code": response.status().as_u16(), "headers": headers})
}

pub(crate) fn failure(error: &anyhow::Error) -> Value {
    json!({"code": 0, "headers": {}, "body": error.root_cause().to_string()})
}

pub(crate) fn succeeded(response: &Value) -> bool {
    matches!(response["code"].as_u64(), Some(200..300))
}

/// Adds the decoded body to the [`head`]: an object, a list of watch events, or text.
pub(crate) fn with_body(mut response: Value, step: &Step, bytes: &[u8]) -> Value {
    let content_type = response["headers"]["content-type"][0]
        .as_str()
        .unwrap_or_default();
    let is_stream = step.verb == "watch" && response["code"] == 200;
    let body = if content_type.starts_with(PROTOBUF) {
        if content_type.contains("stream=watch") {
            Some(protobuf_events(bytes))
        } else {
            read_protobuf(bytes)
        }
    } else if content_type.starts_with(YAML) {
        wire::yaml::read_any(bytes).ok().map(|read| read.value)
    } else if content_type.starts_with(JSON) {
        let values = serde_json::Deserializer::from_slice(bytes).into_iter::<Value>();
        let mut values: Vec<Value> = values.map_while(Result::ok).collect();
        if is_stream || values.len() > 1 {
            Some(values.into())
        } else {
            values.pop()
        }
    } else {
        None
    };
    if content_type.starts_with(JSON) && bytes.starts_with(b"{\n") {
        response["indented"] = true.into();
    }
    response["body"] = body.unwrap_or_else(|| String::from_utf8_lossy(bytes).into());
    response
}

fn protobuf(value: &Value) -> Option<Vec<u8>> {
    let delete_options = json!({"apiVersion": "v1", "kind": "DeleteOptions"});
    let id = type_of(if value["kind"] == "DeleteOptions" {
        &delete_options
    } else {
        value
    })?;
    let mut value = value.clone();
    wire::normalize(builtin(), id, &mut value).ok()?;
    envelope::write(builtin(), id, &value).ok()
}

fn read_protobuf(bytes: &[u8]) -> Option<Value> {
    if let Ok(value) = envelope::read(builtin(), bytes) {
        return Some(value);
    }
    let outer = envelope::split(bytes).ok()?;
    let meta = builtin().named(&format!(
        "io.k8s.apimachinery.pkg.apis.meta.v1.{}",
        outer.kind
    ));
    // The schema lacks the discovery types, and lists of v1beta1 number their fields differently.
    let meta =
        meta.filter(|_| !(outer.kind.ends_with("List") && outer.api_version.ends_with("v1beta1")));
    let value = meta.and_then(|id| wire::protobuf::read(builtin(), id, outer.raw).ok());
    let mut value = value.unwrap_or_else(|| json!({}));
    value["apiVersion"] = outer.api_version.into();
    value["kind"] = outer.kind.into();
    Some(value)
}

fn protobuf_events(mut bytes: &[u8]) -> Value {
    let mut events = Vec::new();
    while let Ok(Some((event, length))) = envelope::watch_event(bytes, usize::MAX) {
        events.push(json!({"type": event.event, "object": read_protobuf(event.object)}));
        bytes = &bytes[length..];
    }
    events.into()
}
