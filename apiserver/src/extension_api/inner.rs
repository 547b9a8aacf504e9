//! Aggregated APIs served in process: a group version whose reads are handled by a function, such as the metrics API.

use std::fmt;
use std::sync::Arc;

use api::columns::{self, Include, Printer};
use api::discovery::Extension;
use futures::future::BoxFuture;
use http::Response;
use http::header::ACCEPT;
use http::request::Parts;
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::chain::info::Info;
use crate::chain::joined;
use crate::chain::media::{self, Form};
use crate::chain::query::Query;
use crate::chain::reply::{self, MEDIA};
use crate::fault::{Result, Status};
use crate::serve::Body;

/// A get or list request for an in-process API.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadRequest {
    /// The resource, `pods` for example.
    pub resource: String,
    /// The namespace; empty for all.
    pub namespace: String,
    /// The object's name; empty for a list.
    pub name: String,
    /// The unparsed `labelSelector`.
    pub labels: String,
    /// The unparsed `fieldSelector`.
    pub fields: String,
}

/// Handles a get or a list.
pub(crate) type ReadHandler =
    Arc<dyn Fn(ReadRequest) -> BoxFuture<'static, Result<Value>> + Send + Sync>;

/// A read-only group version that is served in process.
#[derive(Clone)]
pub struct Inner {
    /// The group version's discovery information.
    pub api: Extension,
    /// The function that handles reads.
    pub answer: ReadHandler,
}

impl fmt::Debug for Inner {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_tuple("Inner").field(&self.api).finish()
    }
}

impl Inner {
    /// Handles a request under the group version's path, in the form that the client accepts.
    ///
    /// # Errors
    /// The resource does not exist, or the verb is unsupported.
    pub(super) async fn respond(
        &self,
        info: &Info,
        query: &Query,
        parts: &Parts,
    ) -> Result<Response<Body>> {
        let Extension { group, version, .. } = &self.api;
        let resources = self.api.resources.as_deref().unwrap_or_default();
        let accepted = media::accept(&joined(&parts.headers, ACCEPT), false, info.is_resource);
        let accepted = accepted.ok_or_else(|| Status::not_acceptable(&MEDIA[..2]))?;
        if !info.is_resource {
            let root = ["apis", &**group, &**version];
            let steps = info.path.split('/').filter(|step| !step.is_empty());
            if !steps.eq(root) {
                return Err(Status::no_such_resource());
            }
            let list = json!({
                "kind": "APIResourceList",
                "apiVersion": "v1",
                "groupVersion": format!("{group}/{version}"),
                "resources": resources,
            });
            return Ok(reply::encoded(200, accepted.encoding, &list));
        }
        let resource = resources.iter().find(|it| it["name"] == *info.resource);
        let resource = resource.ok_or_else(Status::no_such_resource)?;
        // A list with a `metadata.name` selector is still a list.
        let name = match info.verb {
            "get" => &*info.name,
            _ => "",
        };
        let is_within = !info.namespace.is_empty();
        let fits_scope = match (resource["namespaced"] == true, name.is_empty()) {
            (true, true) => true,
            (true, false) => is_within,
            (false, _) => !is_within,
        };
        if !info.subresource.is_empty() || !fits_scope {
            return Err(Status::no_such_resource());
        }
        let verbs = resource["verbs"].as_array();
        if !verbs.is_some_and(|verbs| verbs.iter().any(|verb| verb == info.verb)) {
            return Err(Status::method_not_allowed());
        }
        let request = ReadRequest {
            resource: info.resource.clone(),
            namespace: info.namespace.clone(),
            name: name.to_owned(),
            labels: query.text("labelSelector").to_owned(),
            fields: query.text("fieldSelector").to_owned(),
        };
        let found = (self.answer)(request).await?;
        let kind = resource["kind"].as_str().unwrap_or_default();
        let converted = match accepted.form {
            Form::Plain => found,
            Form::Metadata(version) => partial(&found, version),
            Form::Table(version) => table(&Printer::builtin(group, kind), &found, version, query)?,
        };
        Ok(reply::encoded(200, accepted.encoding, &converted))
    }
}

/// Converts an object or a list to `PartialObjectMetadata`.
fn partial(found: &Value, version: &str) -> Value {
    let Some(items) = found["items"].as_array() else {
        return reply::partial(found, version);
    };
    json!({
        "kind": "PartialObjectMetadataList",
        "apiVersion": format!("meta.k8s.io/{version}"),
        "metadata": found["metadata"],
        "items": items.iter().map(|item| reply::partial(item, version)).collect::<Vec<Value>>(),
    })
}

fn table(printer: &Printer, found: &Value, version: &str, query: &Query) -> Result<Value> {
    let include = query.text("includeObject");
    let include = Include::parse(include).ok_or_else(|| {
        Status::bad_request(format!("unrecognized includeObject value: {include:?}"))
    })?;
    let items = found["items"].as_array();
    let options = columns::Options {
        include,
        headers: true,
        beta: version == "v1beta1",
        list: items.is_some(),
        now: Timestamp::now(),
    };
    let items = items.map_or(std::slice::from_ref(found), Vec::as_slice);
    Ok(printer.table(items, &found["metadata"], options))
}
