//! Writes that the server's controllers make under a field manager of their own.

use bytes::Bytes;
use http::HeaderValue;
use http::header::CONTENT_TYPE;
use serde_json::{Value, json};

use super::{Gvr, Server};
use crate::chain::query::Query;
use crate::fault::Result;
use crate::object;
use crate::verb::{create, delete, update};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Write {
    Create,
    Update,
    /// A forced server-side apply to the `status` subresource.
    ApplyStatus,
    /// Deletes the object unless it has changed.
    Delete,
}

impl Server {
    /// Writes an object as the server itself, bypassing authorization.
    pub(crate) async fn write_as(
        &self,
        manager: &str,
        resource: Gvr<'_>,
        write: Write,
        object: &Value,
    ) -> Result<()> {
        let mut ctx = self.own(resource, object::namespace(object), object::name(object))?;
        ctx.query = Query::read(&format!("fieldManager={manager}"));
        let (cache, body) = (&*self.cache, Bytes::from(object.to_string()));
        let outcome = match write {
            Write::Create => {
                ctx.info.verb = "create";
                ctx.info.name.clear();
                create::create(cache, &ctx, &body).await
            }
            Write::Update => {
                ctx.info.verb = "update";
                update::update(cache, &ctx, &body).await
            }
            Write::ApplyStatus => {
                ctx.info.verb = "patch";
                "status".clone_into(&mut ctx.info.subresource);
                ctx.part = ctx.endpoint.subresource("status").cloned();
                ctx.query = Query::read(&format!("fieldManager={manager}&force=true"));
                let media = HeaderValue::from_static("application/apply-patch+yaml");
                ctx.headers.insert(CONTENT_TYPE, media);
                update::patch(cache, &ctx, &body).await
            }
            Write::Delete => {
                ctx.info.verb = "delete";
                let version = object::metadata_str(object, "resourceVersion");
                let options = json!({"preconditions": {"resourceVersion": version}});
                delete::delete(cache, &ctx, &options.to_string().into()).await
            }
        };
        outcome.map(drop)
    }
}
