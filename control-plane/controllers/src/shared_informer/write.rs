//! Writes through a shared informer: each response updates the cache before the write returns.

use api::wire::json::span;
use kube::Client;
use kube::api::{
    DeleteParams, GetParams, Patch, PatchParams, PostParams, Preconditions, PropagationPolicy,
};
use kube::core::Request;
use kube::{Resource, ResourceExt};
use reconcile::informer::Key;
use reconcile::informer::cache::Origin;
use reconcile::{Error, call, decode};
use serde_json::Value;

use super::{Kind, SharedInformer, version_of};
use crate::object::{Metadata, Object, undecodable};
use crate::owner;
use crate::workload::Workload;

/// The field manager, which all controllers share as in Kubernetes.
const MANAGER: &str = "kube-controller-manager";

/// The grace period of a deletion.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Grace {
    /// The object's own grace period.
    #[default]
    Own,
    /// No grace period.
    None,
}

impl<K: Object> SharedInformer<K> {
    /// Creates an object, unless its controller already has one that cannot be decoded: the controller does not
    /// count that one, and would replace it without end.
    ///
    /// # Errors
    ///
    /// The server rejects the request or is unreachable.
    pub(crate) async fn create(&self, client: &Client, object: &K::Kind) -> Result<K, Error> {
        if let Some(controller) = owner::controller(object.meta()) {
            self.check_decodable(|other| {
                owner::controller(other).is_some_and(|other| other.uid == controller.uid)
            })?;
        }
        let body = body(object)?;
        let request = requests(object).create(&post_params(), body);
        self.send(client, object.metadata(), request).await
    }

    /// Reads an object into the cache after a conflict, without waiting for the watch.
    ///
    /// # Errors
    ///
    /// As [`SharedInformer::create`].
    pub(crate) async fn refresh(&self, client: &Client, object: &K) -> Result<(), Error> {
        let request = requests(object).get(object.metadata().name, &GetParams::default());
        self.send(client, object.metadata(), request)
            .await
            .map(drop)
    }

    /// Updates an object; fails with a conflict if its resource version is stale.
    ///
    /// # Errors
    ///
    /// As [`SharedInformer::create`].
    pub(crate) async fn replace(&self, client: &Client, object: &K::Kind) -> Result<K, Error> {
        let body = update_body(client, object, serde_json::to_string(object)).await?;
        let request = requests(object).replace(&object.name_any(), &post_params(), body);
        self.send(client, object.metadata(), request).await
    }

    /// Updates the status of an object; fails with a conflict if its resource version is stale.
    ///
    /// # Errors
    ///
    /// As [`SharedInformer::create`].
    pub(crate) async fn replace_status(
        &self,
        client: &Client,
        object: &K::Kind,
    ) -> Result<K, Error> {
        self.replace_subresource(client, object, "status").await
    }

    /// Updates the subresource `subresource` of an object; fails with a conflict if its resource version is stale.
    ///
    /// # Errors
    ///
    /// As [`SharedInformer::create`].
    pub(crate) async fn replace_subresource(
        &self,
        client: &Client,
        object: &K::Kind,
        subresource: &str,
    ) -> Result<K, Error> {
        let name = object.name_any();
        let body = update_body(client, object, serde_json::to_string(object)).await?;
        let request =
            requests(object).replace_subresource(subresource, &name, &post_params(), body);
        self.send(client, object.metadata(), request).await
    }

    /// Changes an object by a strategic merge patch.
    ///
    /// # Errors
    ///
    /// As [`SharedInformer::create`].
    pub(crate) async fn patch(
        &self,
        client: &Client,
        object: &K,
        patch: &Value,
    ) -> Result<K, Error> {
        let request = requests(object).patch(
            object.metadata().name,
            &patch_params(),
            &Patch::Strategic(patch),
        );
        self.send(client, object.metadata(), request).await
    }

    /// Changes the status of an object by a strategic merge patch.
    ///
    /// # Errors
    ///
    /// As [`SharedInformer::create`].
    pub(crate) async fn patch_status(
        &self,
        client: &Client,
        object: &K,
        patch: &Value,
    ) -> Result<K, Error> {
        let (name, patch) = (object.metadata().name, Patch::Strategic(patch));
        let request = requests(object).patch_subresource("status", name, &patch_params(), &patch);
        self.send(client, object.metadata(), request).await
    }

    /// Deletes an object with a UID precondition; its dependents are garbage-collected in the background.
    ///
    /// # Errors
    ///
    /// As [`SharedInformer::create`].
    pub(crate) async fn delete(
        &self,
        client: &Client,
        object: &K,
        grace: Grace,
    ) -> Result<(), Error> {
        self.delete_any_form(client, object, grace).await
    }

    /// As [`Self::delete`], given the whole object or its compact form.
    pub(crate) async fn delete_any_form(
        &self,
        client: &Client,
        object: &impl Object<Kind = K::Kind>,
        grace: Grace,
    ) -> Result<(), Error> {
        let params = DeleteParams {
            grace_period_seconds: (grace == Grace::None).then_some(0),
            propagation_policy: Some(PropagationPolicy::Background),
            preconditions: Some(Preconditions {
                uid: Some(object.metadata().uid.to_owned()).filter(|uid| !uid.is_empty()),
                resource_version: None,
            }),
            ..DeleteParams::default()
        };
        let request = requests(object).delete(object.metadata().name, &params);
        let request = request.map_err(kube::Error::BuildRequest)?;
        client.request_text(request).await?;
        self.0.mark_deleting(object);
        Ok(())
    }

    async fn send(
        &self,
        client: &Client,
        sent: Metadata<'_>,
        request: Result<http::Request<Vec<u8>>, kube::core::request::Error>,
    ) -> Result<K, Error> {
        let request = request.map_err(kube::Error::BuildRequest)?;
        let text = client.request_text(request).await?;
        if let Some(object) = self.already_decoded(sent, &text) {
            return Ok(object);
        }
        let object = K::decode(&text, &self.0.interner).map_err(|error| {
            let metadata = decode::identity(&text).unwrap_or_default();
            let key = Key::of(&metadata);
            self.0
                .update(|it| it.cache.insert_undecodable(metadata, Origin::Response));
            undecodable::<K::Kind>(&key, &error)
        })?;
        self.0
            .put(version_of(&object), Origin::Response, || object.clone());
        Ok(object)
    }

    /// The object of a response, if its watch event has arrived first.
    fn already_decoded(&self, sent: Metadata<'_>, json: &str) -> Option<K> {
        let cached = self.get(&sent.key())?;
        let metadata = cached.metadata();
        // The cached deletion timestamp may be an assumed one.
        if metadata.uid != sent.uid
            || metadata.resource_version == sent.resource_version
            || metadata.is_deleting
        {
            return None;
        }
        let version = span::find(json.as_bytes(), &["metadata", "resourceVersion"])?;
        let is_same = json[version].trim_matches('"') == metadata.resource_version;
        is_same.then(|| K::clone(&cached))
    }
}

impl<K: Kind> SharedInformer<Workload<K>> {
    /// As [`Self::replace_status`], given a changed outline of `known`. The controllers' roles allow no patch of the status,
    /// and webhooks expect a whole object, so the text of the spec is sent back without being decoded.
    pub(crate) async fn replace_outline_status(
        &self,
        client: &Client,
        known: &Workload<K>,
        outline: &K,
    ) -> Result<Workload<K>, Error> {
        let name = known.metadata().name;
        let body = update_body(client, outline, known.encode_with_spec(outline)).await?;
        let request = requests(known).replace_subresource("status", name, &post_params(), body);
        self.send(client, known.metadata(), request).await
    }
}

fn requests<K: Object>(object: &K) -> Request {
    let namespace = Some(object.metadata().namespace).filter(|it| !it.is_empty());
    Request::new(K::Kind::url_path(&(), namespace))
}

fn body<K: Kind>(object: &K) -> Result<Vec<u8>, Error> {
    serde_json::to_vec(object).map_err(|error| Error::Malformed(error.to_string()))
}

/// The `json` of an object, with the far dates that decoding clamped read back from the server, so that an update keeps them.
async fn update_body<K: Kind>(
    client: &Client,
    object: &K,
    json: serde_json::Result<String>,
) -> Result<Vec<u8>, Error> {
    let malformed = |error: serde_json::Error| Error::Malformed(error.to_string());
    let text = json.map_err(malformed)?;
    if !text.contains(decode::LATEST) {
        return Ok(text.into_bytes());
    }
    let collection = K::url_path(&(), object.meta().namespace.as_deref());
    let live = call::find(client, &collection, &object.name_any()).await?;
    let mut value: Value = serde_json::from_str(&text).map_err(malformed)?;
    decode::restore_times(&mut value, &live.unwrap_or_default());
    Ok(value.to_string().into_bytes())
}

fn post_params() -> PostParams {
    PostParams {
        field_manager: Some(MANAGER.to_owned()),
        ..PostParams::default()
    }
}

fn patch_params() -> PatchParams {
    PatchParams {
        field_manager: Some(MANAGER.to_owned()),
        ..PatchParams::default()
    }
}
