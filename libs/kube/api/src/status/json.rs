//! JSON encoding of `Status`.

use serde_json::{Map, Value, json};

use super::{Cause, Details, Status};

impl Status {
    /// Encodes a `v1` Status.
    #[must_use]
    pub fn to_value(&self) -> Value {
        let mut metadata = Map::new();
        put(&mut metadata, "continue", &self.continue_at);
        let mut result = Map::new();
        result.insert("kind".into(), "Status".into());
        result.insert("apiVersion".into(), "v1".into());
        result.insert("metadata".into(), metadata.into());
        let status = if self.success { "Success" } else { "Failure" };
        result.insert("status".into(), status.into());
        put(&mut result, "message", &self.message);
        put(&mut result, "reason", self.reason.as_str());
        if let Some(details) = &self.details {
            result.insert("details".into(), details.to_value());
        }
        if self.code != 0 {
            result.insert("code".into(), self.code.into());
        }
        result.into()
    }
}

impl Details {
    fn to_value(&self) -> Value {
        let mut result = Map::new();
        put(&mut result, "name", &self.name);
        put(&mut result, "group", &self.group);
        put(&mut result, "kind", &self.kind);
        put(&mut result, "uid", &self.uid);
        if !self.causes.is_empty() {
            let causes = self.causes.iter().map(Cause::to_value);
            result.insert("causes".into(), causes.collect());
        }
        if self.retry_after_seconds != 0 {
            result.insert("retryAfterSeconds".into(), json!(self.retry_after_seconds));
        }
        result.into()
    }
}

impl Cause {
    fn to_value(&self) -> Value {
        let mut result = Map::new();
        put(&mut result, "reason", &self.reason);
        put(&mut result, "message", &self.message);
        put(&mut result, "field", &self.field);
        result.into()
    }
}

fn put(into: &mut Map<String, Value>, key: &str, text: &str) {
    if !text.is_empty() {
        into.insert(key.into(), text.into());
    }
}
