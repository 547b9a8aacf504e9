//! Reads from the API server instead of an informer, for decisions that delete or hand over data. Informers of
//! different kinds lag independently, so one may show the effect of a change that another has not seen yet.

use kube::{Client, ResourceExt};
use reconcile::{Error, call};
use serde_json::Value;

use crate::shared_informer::Kind;

/// The `metadata` of an object; `None` if it does not exist. `namespace` is empty for a cluster-scoped kind.
pub(crate) async fn metadata<K: Kind>(
    client: &Client,
    namespace: &str,
    name: &str,
) -> Result<Option<Value>, Error> {
    if name.is_empty() {
        return Ok(None);
    }
    let collection = K::url_path(&(), Some(namespace).filter(|it| !it.is_empty()));
    match call::get_metadata(client, &format!("{collection}/{name}")).await {
        Ok(mut object) => Ok(Some(object["metadata"].take())),
        Err(error) if error.is_not_found() => Ok(None),
        Err(error) => Err(error),
    }
}

/// Whether the API server has the version of an object that is `cached`, or lacks the object if that is `None`.
pub(crate) async fn agrees<K: Kind>(
    client: &Client,
    namespace: &str,
    name: &str,
    cached: Option<&K>,
) -> Result<bool, Error> {
    let live = metadata::<K>(client, namespace, name).await?;
    let live = live.as_ref().map(|it| call::text(it, "/resourceVersion"));
    Ok(live == cached.and_then(|it| it.meta().resource_version.as_deref()))
}

/// Whether the API server has this version of an object.
pub(crate) async fn is_current<K: Kind>(client: &Client, cached: &K) -> Result<bool, Error> {
    let namespace = cached.namespace().unwrap_or_default();
    agrees(client, &namespace, &cached.name_any(), Some(cached)).await
}
