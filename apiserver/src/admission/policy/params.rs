//! The parameter objects of admission policies, read from the watch cache.

use std::sync::Arc;

use api::schema::Gvk;
use api::selector::{LabelSelector, SelectorError};
use api::unstructured::text;
use serde_json::Value;

use crate::admission::dynamic::Attributes;
use crate::cache::{Cache, Decompressor, Entry, Wait};
use crate::custom::Custom;
use crate::fault::Status;
use crate::registry::{Served, ServedResource};
use crate::storage::StoreError;
use crate::storage::encoding::Unreadable;

/// A binding's `paramRef`.
#[derive(Debug)]
pub(super) struct ParamRef {
    /// Empty for the namespace of the request.
    namespace: String,
    /// Empty if the selector applies.
    name: String,
    selector: Result<LabelSelector, SelectorError>,
    /// Whether `parameterNotFoundAction` is `Deny`.
    is_required: bool,
}

/// Why a binding has no parameters.
#[derive(Debug, thiserror::Error)]
pub(super) enum ParamError {
    #[error("failed to find resource referenced by paramKind: '{}/{}, Kind={}'", .0.group, .0.version, .0.kind)]
    Kind(Gvk),
    #[error("paramRef.namespace must not be provided for a cluster-scoped `paramKind`")]
    ClusterScopedParams,
    #[error(
        "cannot use namespaced paramRef in policy binding that matches cluster-scoped resources"
    )]
    ClusterScopedRequest,
    #[error("no params found for policy binding with `Deny` parameterNotFoundAction")]
    NotFound,
    #[error(transparent)]
    Selector(SelectorError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Unreadable(#[from] Unreadable),
    /// Matching the binding or converting the parameters has failed.
    #[error(transparent)]
    Status(#[from] Status),
}

/// The `paramKind` of a policy's spec.
pub(super) fn kind(spec: &Value) -> Option<Gvk> {
    let kind = Some(&spec["paramKind"]).filter(|it| it.is_object())?;
    Some(Gvk::parse(text(&kind["apiVersion"]), text(&kind["kind"])))
}

/// The resource that holds the objects of a `paramKind`.
pub(super) fn resource<'a>(
    served: &'a Served,
    of: &Gvk,
) -> Result<&'a Arc<ServedResource>, ParamError> {
    let Gvk {
        group,
        version,
        kind,
    } = of;
    let resource = served.registry.kind(group, version, kind);
    resource
        .and_then(|it| served.find(group, version, &it.plural))
        .ok_or_else(|| ParamError::Kind(of.clone()))
}

impl ParamRef {
    pub(super) fn new(reference: &Value) -> Self {
        Self {
            namespace: text(&reference["namespace"]).to_owned(),
            name: text(&reference["name"]).to_owned(),
            selector: LabelSelector::from_object(&reference["selector"]),
            is_required: reference["parameterNotFoundAction"] == "Deny",
        }
    }

    /// Returns the objects that this refers to.
    pub(super) async fn find(
        &self,
        request: &Attributes<'_>,
        source: &Arc<ServedResource>,
    ) -> Result<Vec<Value>, ParamError> {
        let namespace = match (
            source.namespaced,
            self.namespace.as_str(),
            request.namespace,
        ) {
            (false, "", _) => "",
            (false, ..) => return Err(ParamError::ClusterScopedParams),
            (true, "", "") => return Err(ParamError::ClusterScopedRequest),
            (true, "", namespace) | (true, namespace, _) => namespace,
        };
        let mut entries = self.entries(request.cache, source, namespace)?;
        if !request.cache.holds(&source.folder) {
            let reading = Box::pin(self.stored_entries(request.cache, source, namespace));
            entries = reading.await?;
        } else if entries.is_empty() && !self.name.is_empty() {
            // The object may have been created a moment ago.
            let key = source.rest(namespace, &self.name);
            let loading = async {
                let view = request.cache.latest(Wait::Short).await?;
                view.load(&source.folder, &key).await
            };
            loading.await?;
            entries = self.entries(request.cache, source, namespace)?;
        }
        if entries.is_empty() && self.is_required {
            return Err(ParamError::NotFound);
        }
        if let Some(converter) = source.custom.as_ref().and_then(Custom::converter) {
            converter
                .entries(request.caller(), &source.object_shape(), &mut entries)
                .await?;
        }
        let present = |entry: &Arc<Entry>| {
            let mut object = entry.tree()?;
            source.present(&mut object);
            Ok(object)
        };
        entries.iter().map(present).collect()
    }

    /// As [`Self::entries`], for a resource that is not cached.
    async fn stored_entries(
        &self,
        cache: &Cache,
        source: &ServedResource,
        namespace: &str,
    ) -> Result<Vec<Arc<Entry>>, StoreError> {
        let key = source.rest(namespace, &self.name);
        let view = cache.latest(Wait::Short).await?;
        let (objects, _) = view.read_all(&source.folder, &key).await?;
        let selected = objects.iter().filter(|object| match &self.selector {
            Ok(selector) if self.name.is_empty() => selector.matches(|label| object.label(label)),
            _ => object.key() == key,
        });
        let mut decompressor = Decompressor::default();
        Ok(selected.map(|it| it.entry(&mut decompressor)).collect())
    }

    fn entries(
        &self,
        cache: &Cache,
        source: &ServedResource,
        namespace: &str,
    ) -> Result<Vec<Arc<Entry>>, ParamError> {
        let key = source.rest(namespace, &self.name);
        if !self.name.is_empty() {
            return Ok(Vec::from_iter(cache.bucket(&source.folder).get(&key)));
        }
        let selector = self.selector.as_ref();
        let selector = selector.map_err(|error| ParamError::Selector(error.clone()))?;
        let snapshot = cache.snapshot(&source.folder);
        let selected = snapshot
            .from(&key, "")
            .filter(|entry| selector.matches(|label| entry.label(label)));
        Ok(selected.cloned().collect())
    }
}
