//! An audit event, and its JSON and legacy text forms.

use std::collections::BTreeMap;

use gocompat::quote::quote;
use jiff::Timestamp;
use serde::{Serialize, Serializer};
use serde_json::value::RawValue;
use serde_json::{Map, Value};

use super::policy::{Level, Stage};
use crate::authn::User;

/// An `audit.k8s.io/v1` Event, with its fields in Kubernetes' order.
#[derive(Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Event {
    pub(super) level: Level,
    #[serde(rename = "auditID")]
    pub(super) id: String,
    pub(super) stage: Stage,
    #[serde(rename = "requestURI")]
    pub(super) uri: String,
    pub(super) verb: &'static str,
    pub(super) user: UserInfo,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) impersonated_user: Option<UserInfo>,
    #[serde(skip_serializing_if = "Value::is_null")]
    pub(super) authentication_metadata: Value,
    #[serde(rename = "sourceIPs", skip_serializing_if = "Vec::is_empty")]
    pub(super) source_ips: Vec<String>,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(super) user_agent: String,
    #[serde(skip_serializing_if = "Map::is_empty")]
    pub(super) object_ref: Map<String, Value>,
    #[serde(skip_serializing_if = "Value::is_null")]
    pub(super) response_status: Value,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) request_object: Option<Box<RawValue>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) response_object: Option<Box<RawValue>>,
    #[serde(serialize_with = "micros")]
    pub(super) request_received_timestamp: Timestamp,
    #[serde(serialize_with = "micros")]
    pub(super) stage_timestamp: Timestamp,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) annotations: BTreeMap<String, String>,
}

#[derive(Clone, Default, Serialize)]
pub(super) struct UserInfo {
    #[serde(skip_serializing_if = "String::is_empty")]
    username: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    uid: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    groups: Vec<String>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    extra: BTreeMap<String, Vec<String>>,
}

impl From<&User> for UserInfo {
    fn from(user: &User) -> Self {
        Self {
            username: user.name.clone(),
            uid: user.uid.clone(),
            groups: user.groups.clone(),
            extra: user.extra.clone(),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Format {
    /// A line of JSON with `kind` and `apiVersion`.
    Json,
    /// An item of an EventList.
    Item,
    /// A line of `name="value"` pairs.
    Legacy,
}

impl Event {
    pub(super) fn encode(&self, format: Format) -> Vec<u8> {
        const TYPE: &[u8] = br#"{"kind":"Event","apiVersion":"audit.k8s.io/v1","#;
        let json = || serde_json::to_vec(self).expect("an event has only string keys");
        match format {
            Format::Json => [TYPE, &json()[1..], b"\n"].concat(),
            Format::Item => json(),
            Format::Legacy => self.legacy().into_bytes(),
        }
    }

    /// Notes that an object was left out for its size.
    pub(super) fn mark_truncated(&mut self) {
        let key = "audit.k8s.io/truncated".to_owned();
        self.annotations.insert(key, "true".to_owned());
    }

    fn legacy(&self) -> String {
        let or = |text: &str, absent: &str| quote(if text.is_empty() { absent } else { text });
        let groups = |user: &UserInfo| user.groups.iter().map(quote).collect::<Vec<_>>().join(",");
        let other = self.impersonated_user.clone().unwrap_or_default();
        let namespace = self.object_ref.get("namespace").and_then(Value::as_str);
        let code = self.response_status.get("code").map(Value::to_string);
        let ip = self.source_ips.first().map_or("", String::as_str);
        format!(
            "{} AUDIT: id={} stage=\"{:?}\" ip={} method={} user={} groups={} as={} asgroups={} user-agent={} \
             namespace={} uri={} response={}\n",
            self.request_received_timestamp,
            quote(&self.id),
            self.stage,
            or(ip, "<unknown>"),
            quote(self.verb),
            or(&self.user.username, "<none>"),
            or(&groups(&self.user), "<none>"),
            or(&other.username, "<self>"),
            or(&groups(&other), "<lookup>"),
            quote(&self.user_agent),
            or(namespace.unwrap_or_default(), "<none>"),
            quote(&self.uri),
            or(&code.unwrap_or_default(), "<deferred>"),
        )
    }
}

fn micros<S: Serializer>(time: &Timestamp, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(&format_args!("{time:.6}"))
}
