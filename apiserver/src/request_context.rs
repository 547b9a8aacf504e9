//! The request context that verbs receive: the resolved resource, the parsed query and the authenticated user.

use std::borrow::Cow;
use std::sync::Arc;

use api::resources::Subresource;
use api::schema::{Schema, TypeId};
use futures::future::BoxFuture;
use http::HeaderMap;
use jiff::Timestamp;
use parking_lot::Mutex;
use serde_json::Value;

use crate::authn::User;
use crate::cache::Cache;
use crate::chain::info::Info;
use crate::chain::media::Accepted;
use crate::chain::query::Query;
use crate::fault::{Result, Status};
use crate::registry::ServedResource;
use crate::shared::Shared;
use crate::storage::Store;

/// Everything that a verb needs to know about one request.
#[derive(Debug)]
pub struct RequestContext {
    /// The request's `RequestInfo`, derived from its method and path.
    pub info: Info,
    /// The parsed query parameters.
    pub query: Query,
    /// The authenticated user making the request.
    pub user: User,
    /// The resource that the request addresses.
    pub endpoint: Arc<ServedResource>,
    /// The subresource, if the request addresses one.
    pub part: Option<Subresource>,
    /// The negotiated encoding and form of the response.
    pub accepted: Accepted,
    /// The request's headers.
    pub headers: HeaderMap,
    /// The time at which the request arrived.
    pub now: Timestamp,
    /// The warnings to return in `Warning` headers.
    pub warnings: Mutex<Vec<String>>,
    /// The server state shared by all requests.
    pub shared: Arc<Shared>,
    pub(crate) own_verbs: OwnVerbs,
}

/// The verbs by which one write causes another, as a Service does for its IPAddress. They are values because the code
/// that calls them is itself called by the verbs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OwnVerbs {
    pub(crate) create: Create,
    pub(crate) delete: Delete,
}

type Create = for<'a> fn(&'a Cache, &'a RequestContext, Value) -> BoxFuture<'a, Result<Value>>;
type Delete = for<'a> fn(&'a Cache, &'a RequestContext) -> BoxFuture<'a, Result<()>>;

/// How unknown and duplicate fields are handled (`fieldValidation`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FieldValidation {
    /// Unknown fields are dropped silently.
    Ignore,
    /// Unknown fields are dropped, with a warning to the client.
    Warn,
    /// The request is rejected.
    Strict,
}

impl RequestContext {
    /// Whether the client is one of Pintle's informers, and says that it ignores `metadata.managedFields`.
    pub(crate) fn skips_managed_fields(&self) -> bool {
        self.headers.contains_key("pintle-skips-managed-fields")
    }

    /// Derives the context for a write that the server makes as itself while handling this request.
    #[must_use]
    pub(crate) fn loopback(
        &self,
        endpoint: Arc<ServedResource>,
        namespace: &str,
        name: &str,
    ) -> Self {
        let info = Info {
            is_resource: true,
            group: endpoint.group.to_string(),
            version: endpoint.version.to_string(),
            resource: endpoint.plural.to_string(),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            ..Info::default()
        };
        Self {
            info,
            query: self.query.clone(),
            user: Shared::own_user(),
            endpoint,
            part: None,
            accepted: self.accepted,
            headers: HeaderMap::new(),
            now: self.now,
            warnings: Mutex::default(),
            shared: self.shared.clone(),
            own_verbs: self.own_verbs,
        }
    }

    /// Whether the server itself makes this request, and not a client.
    pub(crate) fn is_loopback(&self) -> bool {
        self.info.path.is_empty()
    }

    /// The schema of the resource and its type in it.
    ///
    /// # Errors
    /// The resource holds no objects of its own.
    pub fn schema(&self) -> Result<(&Schema, TypeId)> {
        self.endpoint
            .schema()
            .ok_or_else(Status::method_not_allowed)
    }

    /// Returns the addressed object's key, relative to the resource prefix.
    #[must_use]
    pub fn rest(&self) -> String {
        self.endpoint.rest(&self.info.namespace, &self.info.name)
    }

    /// Whether the request is a dry run, by its query or by the options in its body.
    ///
    /// # Errors
    /// The query has a `dryRun` value other than `All`.
    pub(crate) fn is_dry(&self) -> Result<bool> {
        if let Some(value) = self.query.all("dryRun").find(|value| *value != "All") {
            return Err(Status::bad_request(format!(
                "dryRun: Unsupported value: {value:?}: supported values: \"All\""
            )));
        }
        Ok(self.query.is_dry_run())
    }

    /// The store for every write that this request causes. In a dry run it discards them.
    pub(crate) fn store<'a>(&self, cache: &'a Cache) -> Cow<'a, Store> {
        if self.query.is_dry_run() {
            Cow::Owned(cache.store().dry_run())
        } else {
            Cow::Borrowed(cache.store())
        }
    }

    /// Returns the request's `fieldValidation` mode.
    ///
    /// # Errors
    /// The parameter has an unsupported value.
    pub(crate) fn field_validation(&self) -> Result<FieldValidation> {
        match self.query.text("fieldValidation") {
            "" | "Warn" => Ok(FieldValidation::Warn),
            "Ignore" => Ok(FieldValidation::Ignore),
            "Strict" => Ok(FieldValidation::Strict),
            other => Err(Status::bad_request(format!(
                "fieldValidation: Unsupported value: {other:?}: supported values: \"Ignore\", \"Strict\", \"Warn\", \"\""
            ))),
        }
    }

    /// Adds a `Warning` header to the response, ignoring duplicates.
    pub fn warn(&self, text: impl Into<String>) {
        let (text, mut all) = (text.into(), self.warnings.lock());
        if all.len() < crate::chain::warnings::MAX_COUNT && !all.contains(&text) {
            all.push(text);
        }
    }

    /// Builds the `NotFound` status for the addressed object.
    #[must_use]
    pub(crate) fn not_found(&self) -> Status {
        Status::not_found(&self.endpoint.group, &self.endpoint.plural, &self.info.name)
    }

    /// Builds the `Conflict` status for an object that was modified concurrently.
    #[must_use]
    pub(crate) fn stale(&self) -> Status {
        Status::modified(&self.endpoint.group, &self.endpoint.plural, &self.info.name)
    }
}
