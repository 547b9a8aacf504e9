//! Admission of CONNECT requests: `exec`, `attach`, `portforward` and `proxy`. Their object is the options in the URL.

use api::schema::Gvk;
use api::unstructured::map;
use serde_json::{Map, Value};

use super::Admission;
use crate::admission::Operation;
use crate::cache::Cache;
use crate::chain::query::Query;
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;
use crate::verb::decode;

/// Admits a CONNECT request. Returns the query to use instead of the request's, if admission changed the options of
/// `exec`, `attach` or `portforward`.
///
/// # Errors
/// The options are invalid, or an admission plugin rejects the request.
pub(crate) async fn connect(cache: &Cache, ctx: &RequestContext) -> Result<Option<Query>> {
    let part = ctx.part.as_ref().ok_or_else(Status::no_such_resource)?;
    if ctx.query.is_dry_run() {
        return Err(Status::bad_request("dryRun is not supported"));
    }
    let mut requested = options(ctx)?;
    decode::name(
        &mut requested,
        &Gvk::new(&part.group, &part.version, &part.kind),
    );
    let mut admitted = requested.clone();
    let admission = Admission::new(cache, ctx, Operation::Connect);
    admission.admit_subresource(&mut admitted).await?;
    if admitted == requested {
        return Ok(None);
    }
    if &*part.name == "proxy" {
        return Err(Status::internal(
            "admission changed the path of a proxy request, which is not supported",
        ));
    }
    Ok(Some(query_of(&admitted)))
}

/// Builds the options object without its kind. What is empty or false is left out.
fn options(ctx: &RequestContext) -> Result<Value> {
    let query = &ctx.query;
    let mut fields = Map::new();
    match &*ctx.info.subresource {
        "proxy" => {
            let mut path = format!("/{}", ctx.info.rest)
                .trim_end_matches('/')
                .to_owned();
            if ctx.info.path.ends_with('/') {
                path.push('/');
            }
            fields.insert("path".to_owned(), path.into());
        }
        "portforward" => {
            let lists = query.all("ports").flat_map(|list| list.split(','));
            let ports = lists.map(|port| match port.parse::<u16>() {
                Ok(port) => Ok(Value::from(port)),
                Err(_) => Err(Status::bad_request(format!(
                    "cannot convert to []int32: strconv.ParseUint: parsing {port:?}: invalid syntax"
                ))),
            });
            fields.insert("ports".to_owned(), ports.collect::<Result<_>>()?);
        }
        subresource => {
            for stream in ["stdin", "stdout", "stderr", "tty"] {
                fields.insert(stream.to_owned(), query.flag(stream).into());
            }
            fields.insert("container".to_owned(), query.text("container").into());
            if subresource == "exec" {
                fields.insert("command".to_owned(), query.all("command").collect());
            }
        }
    }
    fields.retain(|_, value| {
        *value != "" && *value != false && !value.as_array().is_some_and(Vec::is_empty)
    });
    Ok(fields.into())
}

fn query_of(options: &Value) -> Query {
    let mut query = form_urlencoded::Serializer::new(String::new());
    for (name, value) in map(options) {
        let values = value
            .as_array()
            .map_or(std::slice::from_ref(value), Vec::as_slice);
        for value in values {
            match value {
                Value::String(text) => query.append_pair(name, text),
                other => query.append_pair(name, &other.to_string()),
            };
        }
    }
    Query::read(&query.finish())
}
