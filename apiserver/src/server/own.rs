//! Loopback writes: the creates, updates and deletes that the server makes as itself, bypassing authorization.

use std::sync::Arc;

use futures::future::BoxFuture;
use jiff::Timestamp;
use serde_json::Value;

use super::Server;
use crate::cache::Cache;
use crate::chain::info::Info;
use crate::chain::media::{Accepted, Encoding, Form};
use crate::chain::query::Query;
use crate::fault::{Result, Status};
use crate::object;
use crate::registry::ServedResource;
use crate::request_context::{OwnVerbs, RequestContext};
use crate::service_range::Cidr;
use crate::shared::Shared;
use crate::verb::deletion::Options;
use crate::verb::{create, decode, delete, store, update};

pub(super) const VERBS: OwnVerbs = OwnVerbs {
    create: create_boxed,
    delete: delete_boxed,
};

/// A resource in one of its versions, as Kubernetes' `GroupVersionResource`.
#[derive(Clone, Copy, Debug)]
pub struct Gvr<'a> {
    /// Empty for the core group.
    pub group: &'a str,
    /// The API version, such as `v1`.
    pub version: &'a str,
    /// The plural resource, such as `pods`.
    pub plural: &'a str,
}

impl<'a> Gvr<'a> {
    /// Creates a group, version and resource triple.
    #[must_use]
    pub const fn new(group: &'a str, version: &'a str, plural: &'a str) -> Self {
        Self {
            group,
            version,
            plural,
        }
    }
}

impl Server {
    /// Builds the request context for a loopback write.
    pub(super) fn own(
        &self,
        resource: Gvr<'_>,
        namespace: &str,
        name: &str,
    ) -> Result<RequestContext> {
        Ok(self.own_context(self.endpoint_of(resource)?, namespace, name))
    }

    fn endpoint_of(&self, resource: Gvr<'_>) -> Result<Arc<ServedResource>> {
        let served = self.served();
        let endpoint = served.find(resource.group, resource.version, resource.plural);
        endpoint.cloned().ok_or_else(Status::no_such_resource)
    }

    fn own_context(
        &self,
        endpoint: Arc<ServedResource>,
        namespace: &str,
        name: &str,
    ) -> RequestContext {
        RequestContext {
            info: Info {
                is_resource: true,
                group: endpoint.group.to_string(),
                version: endpoint.version.to_string(),
                resource: endpoint.plural.to_string(),
                namespace: namespace.to_owned(),
                name: name.to_owned(),
                ..Info::default()
            },
            query: Query::default(),
            user: Shared::own_user(),
            endpoint,
            part: None,
            accepted: Accepted {
                encoding: Encoding::Json,
                form: Form::Plain,
            },
            headers: http::HeaderMap::new(),
            now: Timestamp::now(),
            warnings: parking_lot::Mutex::default(),
            shared: self.shared.clone(),
            own_verbs: VERBS,
        }
    }

    /// Returns the canonical form of an object that the server has built.
    fn canonical(ctx: &RequestContext, mut object: Value) -> Result<Value> {
        let (schema, id) = ctx.schema()?;
        api::defaults::apply(id, &mut object);
        let result = api::wire::normalize(schema, id, &mut object);
        result.map_err(Status::internal)?;
        decode::name(&mut object, &ctx.endpoint.gvk());
        Ok(object)
    }

    /// Creates an object as the server itself, bypassing authorization.
    ///
    /// # Errors
    /// The object is rejected or already exists.
    pub async fn create_own(&self, resource: Gvr<'_>, object: Value) -> Result<Value> {
        let ctx = self.own(resource, object::namespace(&object), "")?;
        let object = Self::canonical(&ctx, object)?;
        create::insert(&self.cache, &ctx, object).await
    }

    /// Replaces an object as the server itself.
    ///
    /// # Errors
    /// The update is rejected or conflicts, or the object does not exist.
    pub async fn replace_own(&self, resource: Gvr<'_>, object: Value) -> Result<()> {
        let (namespace, name) = (object::namespace(&object), object::name(&object));
        let ctx = self.own(resource, namespace, name)?;
        let object = Self::canonical(&ctx, object)?;
        let relative_key = ctx.rest();
        let written = store::update(&self.cache, &ctx, &relative_key, |found| {
            let found = found.ok_or_else(|| ctx.not_found())?;
            update::change(&self.cache, &ctx, found, object.clone())
        });
        written.await.map(|_| ())
    }

    /// Updates an object, or its subresource `subresource`, as the server itself. `change` is called again on conflict.
    ///
    /// # Errors
    /// The write is rejected, or the object does not exist.
    pub(crate) async fn change_own(
        &self,
        resource: Gvr<'_>,
        namespace: &str,
        name: &str,
        subresource: &str,
        mut change: impl FnMut(&mut Value),
    ) -> Result<()> {
        let mut ctx = self.own(resource, namespace, name)?;
        subresource.clone_into(&mut ctx.info.subresource);
        let relative_key = ctx.rest();
        let written = store::update(&self.cache, &ctx, &relative_key, |found| {
            let found = found.ok_or_else(|| ctx.not_found())?;
            let mut object = found.object.clone();
            change(&mut object);
            update::change(&self.cache, &ctx, found, object)
        });
        written.await.map(|_| ())
    }

    /// Gives a Node that has one pod CIDR another of the other IP family, and leaves any other Node as it is. Validation
    /// forbids this change to every client.
    ///
    /// # Errors
    /// The CIDR is invalid, the write fails, or the Node does not exist.
    pub async fn add_pod_cidr(&self, name: &str, cidr: &str) -> Result<()> {
        let cidr = Cidr::read(cidr).ok_or_else(|| Status::bad_request("invalid pod CIDR"))?;
        let ctx = self.own(Gvr::new("", "v1", "nodes"), "", name)?;
        let relative_key = ctx.rest();
        let written = store::update(&self.cache, &ctx, &relative_key, |found| {
            let mut node = found.ok_or_else(|| ctx.not_found())?.object.clone();
            if let Some(Value::Array(cidrs)) = node.pointer_mut("/spec/podCIDRs")
                && cidrs.len() == 1
                && cidrs[0]
                    .as_str()
                    .and_then(Cidr::read)
                    .is_some_and(|it| it.family() != cidr.family())
            {
                cidrs.push(cidr.to_string().into());
                return Ok(store::Change::Write(node));
            }
            Ok(store::Change::Keep(node))
        });
        written.await.map(|_| ())
    }

    /// Deletes the object that the caller has examined, and no later one of the same name. One that is gone is no error.
    pub(crate) async fn delete_examined(&self, resource: Gvr<'_>, object: &Value) -> Result<()> {
        self.delete_examined_of(self.endpoint_of(resource)?, object)
            .await
    }

    /// As [`Server::delete_examined`], for a resource that need not be served.
    pub(crate) async fn delete_examined_of(
        &self,
        resource: Arc<ServedResource>,
        object: &Value,
    ) -> Result<()> {
        let name = object::name(object);
        let ctx = self.own_context(resource, object::namespace(object), name);
        let options = Options {
            uid: Some(object::metadata_str(object, "uid").to_owned()),
            ..Options::default()
        };
        match delete::remove(&self.cache, &ctx, &ctx.rest(), name, &options).await {
            Err(status) if !matches!(status.code, 404 | 409) => Err(status),
            _ => Ok(()),
        }
    }
}

fn create_boxed<'a>(
    cache: &'a Cache,
    ctx: &'a RequestContext,
    object: Value,
) -> BoxFuture<'a, Result<Value>> {
    Box::pin(create::insert(cache, ctx, object))
}

fn delete_boxed<'a>(cache: &'a Cache, ctx: &'a RequestContext) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move {
        let (relative_key, options) = (ctx.rest(), Options::default());
        delete::remove(cache, ctx, &relative_key, &ctx.info.name, &options).await?;
        Ok(())
    })
}
