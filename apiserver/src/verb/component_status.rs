//! GET and LIST of `componentstatuses`, which are computed on request and never stored.

use api::selector::{FieldSelector, LabelSelector, SelectorError};
use futures::future::join_all;
use http::Response;
use serde_json::{Value, json};

use crate::cache::Cache;
use crate::chain::media::Form;
use crate::components::NAMES;
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;
use crate::response;
use crate::serve::Body;

pub(crate) async fn read(cache: &Cache, ctx: &RequestContext) -> Result<Response<Body>> {
    let components = &ctx.shared.components;
    if ctx.info.verb == "get" {
        let name = ctx.info.name.as_str();
        if !NAMES.contains(&name) {
            return Err(Status::not_found("", "componentstatus", name));
        }
        let status = components.status(cache, name).await;
        return response::object(ctx, 200, &typed("ComponentStatus", status));
    }
    let bad = |error: SelectorError| Status::bad_request(error.to_string());
    let selectable = &ctx.endpoint.selectable;
    let labels = LabelSelector::parse(ctx.query.text("labelSelector")).map_err(bad)?;
    let fields = FieldSelector::parse(ctx.query.text("fieldSelector"), selectable).map_err(bad)?;
    let selected = NAMES.into_iter().filter(|name| {
        let object = json!({"metadata": {"name": name}});
        labels.matches(|_| None) && fields.matches_object(selectable, &object)
    });
    let items = join_all(selected.map(|name| components.status(cache, name))).await;
    let list = match ctx.accepted.form {
        Form::Plain => typed(
            "ComponentStatusList",
            json!({"metadata": {}, "items": items}),
        ),
        Form::Table(version) => {
            let items: Vec<Value> = items
                .into_iter()
                .map(|it| typed("ComponentStatus", it))
                .collect();
            response::table(ctx, &items, version, &json!({}), true)?
        }
        Form::Metadata(version) => json!({
            "kind": "PartialObjectMetadataList",
            "apiVersion": format!("meta.k8s.io/{version}"),
            "metadata": {},
            "items": items.iter().map(|it| response::partial(it, version)).collect::<Value>(),
        }),
    };
    Ok(response::encoded(200, ctx.accepted.encoding, &list))
}

fn typed(kind: &str, mut object: Value) -> Value {
    object["apiVersion"] = "v1".into();
    object["kind"] = kind.into();
    object
}
