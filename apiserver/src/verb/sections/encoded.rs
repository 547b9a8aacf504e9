//! The bytes of a write by section, which serve the store, the watch cache and the response.

use api::wire::{DecodeError, envelope};
use bytes::Bytes;
use http::{Response, StatusCode};
use serde_json::Value;

use crate::cache::{Cache, Entry, protobuf, set_revision};
use crate::chain::media::Encoding;
use crate::excerpt::{self, Omitted};
use crate::fault::{Result, Status};
use crate::registry::BuiltIn;
use crate::request_context::RequestContext;
use crate::response;
use crate::serve::Body;
use crate::storage::StoreError;
use crate::storage::encoding::{self, EncodeError};
use crate::verb::store;

/// An object that is about to be written.
pub(in crate::verb) struct Encoded {
    /// The excerpt, from which the cache takes the labels, the selectable fields and a pod's `Table` row.
    shown: Value,
    /// As in [`Entry::bare`], with the resource version 0.
    json: Bytes,
    value: Bytes,
}

/// An object that has been written.
pub(in crate::verb) struct Version {
    pub(in crate::verb) entry: Entry,
    value: Bytes,
}

/// Why an excerpt and its omitted parts make no object.
#[derive(Debug, thiserror::Error)]
pub(in crate::verb) enum JoinError {
    #[error(transparent)]
    Encode(#[from] EncodeError),
    #[error(transparent)]
    Envelope(#[from] DecodeError),
    #[error("the omitted parts do not fit the excerpt")]
    Mismatch,
}

impl Encoded {
    /// Joins an excerpt and its omitted parts. `former` is the message that has those.
    pub(in crate::verb) fn new(
        ctx: &RequestContext,
        mut shown: Value,
        omitted: &Omitted<'_>,
        former: Option<&[u8]>,
    ) -> std::result::Result<Self, JoinError> {
        let mut value = encoding::encode(&mut shown, true)?;
        if !matches!(omitted, Omitted::Nothing) {
            let (_, id) = ctx.endpoint.schema().ok_or(JoinError::Mismatch)?;
            let sealed = envelope::split(&value)?;
            let message = excerpt::join_protobuf(id, &shown, omitted, sealed.raw, former);
            let message = message.ok_or(JoinError::Mismatch)?;
            value = envelope::join(sealed.api_version, sealed.kind, &message).into();
        }
        set_revision(&mut shown, 0);
        // The cache keeps the JSON without these two.
        let members = shown.as_object_mut().ok_or(JoinError::Mismatch)?;
        let type_meta = ["apiVersion", "kind"].map(|name| members.remove_entry(name));
        let json = excerpt::join_json(&shown, omitted).ok_or(JoinError::Mismatch)?;
        let members = shown.as_object_mut().ok_or(JoinError::Mismatch)?;
        members.extend(type_meta.into_iter().flatten());
        Ok(Self {
            shown,
            json: json.into(),
            value,
        })
    }

    /// Panics unless the whole object has the same bytes, and looks the same to selectors and in a `Table`.
    pub(in crate::verb) fn assert_same(&self, ctx: &RequestContext, whole: Value) {
        let whole = Self::new(ctx, whole, &Omitted::Nothing, None).expect("it can be encoded");
        assert_eq!(self.json, whole.json, "a write by section has other JSON");
        assert_eq!(
            self.value, whole.value,
            "a write by section has other protobuf"
        );
        let selectable = &ctx.endpoint.selectable;
        assert_eq!(
            selectable.values(&self.shown),
            selectable.values(&whole.shown)
        );
        if ctx.endpoint.is(BuiltIn::Pod)
            && let Ok(options) = response::table_options(ctx, "v1", false)
        {
            let cells = |pod| ctx.endpoint.printer.single_row(pod, None, options)["cells"].take();
            assert_eq!(cells(&self.shown), cells(&whole.shown));
        }
    }

    /// Writes the object in place of a version, or as a new one. `None` if that conflicts or is too large.
    pub(in crate::verb) async fn write(
        &self,
        cache: &Cache,
        ctx: &RequestContext,
        key: &str,
        replaces: Option<&Entry>,
    ) -> Result<Option<Version>> {
        let value = self.value.clone();
        let Some(mut entry) = cache.expect_encoded(key, &value, &self.shown, self.json.clone())
        else {
            return Ok(None);
        };
        let revision = replaces.map(|it| it.revision);
        match store::send(cache, ctx, key, revision, &value).await {
            Ok(Ok(revision)) => entry.set_revision(revision),
            Ok(Err(_)) | Err(StoreError::TooLarge) => return Ok(None),
            Err(error) => return Err(error.into()),
        }
        let labels = [&*ctx.endpoint.plural];
        ctx.shared
            .metrics
            .writes_by_section
            .with_label_values(&labels)
            .inc();
        Ok(Some(Version { entry, value }))
    }

    /// Decodes the whole object, without a resource version.
    pub(super) fn decode(&self) -> Result<Value> {
        encoding::decode(&self.value).map_err(Status::internal)
    }
}

impl Version {
    pub(in crate::verb) fn respond(
        &self,
        ctx: &RequestContext,
        code: StatusCode,
    ) -> Result<Response<Body>> {
        let endpoint = &ctx.endpoint;
        if response::is_cached_protobuf(endpoint, ctx.accepted)
            && let Some(message) = protobuf::with_revision(&self.value, self.entry.revision)
        {
            let body = envelope::join(&endpoint.api_version(), &endpoint.kind, &message);
            return Ok(response::bytes(
                code.as_u16(),
                Encoding::Protobuf.media_type(),
                body,
            ));
        }
        let mut response = response::entry(ctx, &self.entry)?;
        *response.status_mut() = code;
        Ok(response)
    }

    pub(in crate::verb) fn message(&self) -> Option<Bytes> {
        Some(self.value.slice_ref(envelope::split(&self.value).ok()?.raw))
    }
}
