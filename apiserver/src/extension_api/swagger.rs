//! The part of `/openapi/v2` that extension API servers contribute.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use serde_json::{Value, json};

use super::{Backend, Route};
use crate::cache::Cache;

const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(5);

/// The OpenAPI v2 document of an extension API server, and the path of the group version that it serves here.
pub(crate) struct Contribution {
    prefix: String,
    document: Value,
}

/// Whether a route leads to an available extension API server.
pub(crate) fn contributes(route: &Route) -> bool {
    matches!(route.to, Backend::Service(_, true))
}

/// Downloads the documents of the available servers. The flag is false if a download failed, and may succeed later.
pub(crate) async fn download(cache: &Cache, routes: &[Arc<Route>]) -> (Vec<Contribution>, bool) {
    let downloads = join_all(routes.iter().map(|route| download_one(cache, route))).await;
    let is_complete = downloads.iter().all(Result::is_ok);
    (
        downloads.into_iter().flatten().flatten().collect(),
        is_complete,
    )
}

async fn download_one(cache: &Cache, route: &Route) -> Result<Option<Contribution>, ()> {
    let Backend::Service(remote, true) = &route.to else {
        return Ok(None);
    };
    let prefix = format!("/apis/{}/{}/", route.api.group, route.api.version);
    let failed = |error: String| {
        tracing::warn!(
            api = prefix,
            error,
            "failed to download an OpenAPI v2 document"
        );
    };
    let request = async { remote.get(&remote.address(cache)?, "/openapi/v2").await };
    let response = tokio::time::timeout(DOWNLOAD_TIMEOUT, request).await;
    let response = response.map_err(|error| failed(error.to_string()))?;
    let document = match response.map_err(|error| failed(error.to_string()))? {
        (200, body) => serde_json::from_slice(&body).map_err(|error| failed(error.to_string()))?,
        (404, _) => return Ok(None),
        (code, _) => {
            failed(format!("status {code}"));
            return Err(());
        }
    };
    Ok(Some(Contribution { prefix, document }))
}

impl Contribution {
    /// Adds the group version's paths to `merged`, with the definitions that they refer to. A name that `merged` has
    /// already keeps its meaning: an extension cannot redefine a built-in type.
    pub(crate) fn merge_into(&self, merged: &mut Value) {
        let paths = self.document["paths"].as_object().into_iter().flatten();
        let paths = paths.filter(|(path, item)| path.starts_with(&self.prefix) && item.is_object());
        for (path, item) in paths {
            let mut item = item.clone();
            self.inline_parameters(&mut item);
            let operations = item
                .as_object_mut()
                .into_iter()
                .flat_map(|it| it.values_mut());
            operations.for_each(|operation| self.inline_parameters(operation));
            self.add_definitions(&item, &mut merged["definitions"]);
            merged["paths"][path] = item;
        }
    }

    /// Replaces references to shared parameters, which the merged document does not have.
    fn inline_parameters(&self, owner: &mut Value) {
        let parameters = owner.get_mut("parameters").and_then(Value::as_array_mut);
        for parameter in parameters.into_iter().flatten() {
            if let Some(name) = referenced(parameter, "#/parameters/") {
                *parameter = self.document["parameters"][name].clone();
            }
        }
    }

    fn add_definitions(&self, root: &Value, definitions: &mut Value) {
        let mut unvisited = vec![root];
        while let Some(value) = unvisited.pop() {
            match value {
                Value::Array(items) => unvisited.extend(items),
                Value::Object(fields) => unvisited.extend(fields.values()),
                _ => continue,
            }
            if let Some(name) = referenced(value, "#/definitions/")
                && definitions.get(name).is_none()
            {
                // kubectl rejects the whole document if one reference leads nowhere.
                let target = Some(&self.document["definitions"][name]).filter(|it| it.is_object());
                definitions[name] = target.map_or_else(|| json!({}), Value::clone);
                unvisited.extend(target);
            }
        }
    }
}

fn referenced<'a>(value: &'a Value, section: &str) -> Option<&'a str> {
    value["$ref"].as_str()?.strip_prefix(section)
}
