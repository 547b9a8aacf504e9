//! The write of the `NamespaceAutoProvision` admission plugin.

use api::status::Reason;
use serde_json::json;

use super::{Gvr, Server};
use crate::cache::Wait;
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;

impl Server {
    /// Creates the namespace of a request that is about to create an object in it, unless it exists.
    pub(super) async fn provision_namespace(&self, ctx: &RequestContext) -> Result<()> {
        let (info, namespace) = (&ctx.info, &ctx.info.namespace);
        let media = ctx.headers.get(http::header::CONTENT_TYPE);
        let is_apply =
            media.is_some_and(|media| media.as_bytes().starts_with(b"application/apply-patch"));
        let creates = (info.verb == "create" || info.verb == "patch" && is_apply)
            && info.subresource.is_empty();
        if !creates
            || !ctx.endpoint.namespaced
            || ctx.is_dry()?
            || self.cache.bucket("namespaces").get(namespace).is_some()
        {
            return Ok(());
        }
        let object = json!({"metadata": {"name": namespace}});
        match self
            .create_own(Gvr::new("", "v1", "namespaces"), object)
            .await
        {
            Err(error) if error.reason != Reason::AlreadyExists => Err(Status::forbidden(
                &info.group,
                &info.resource,
                &info.name,
                error,
            )),
            // The other plugins look the namespace up in the cache.
            _ => {
                let view = self.cache.latest(Wait::Short).await?;
                Ok(view.load("namespaces", namespace).await?)
            }
        }
    }
}
