//! Converts cached custom resources to the requested version, where their CRD has a conversion webhook.
//!
//! If the webhook fails, a request for metadata only gets that of the stored object. Unlike in Kubernetes, namespaces
//! and owners can therefore be deleted after the webhook.

mod managers;

use std::sync::Arc;

use bytes::Bytes;
use serde_json::Value;

pub(super) use self::managers::across_versions;
use super::selector::Selector;
use crate::cache::{Cache, Entry, Event};
use crate::chain::budget::Held;
use crate::chain::media::Form;
use crate::custom::Converter;
use crate::fault::{Result, Status};
use crate::registry::ServedResource;
use crate::request_context::RequestContext;
use crate::shared::Shared;
use crate::webhook_endpoint::Caller;

/// How many entries are converted before the selector and the memory budget are applied to them.
const CHUNK: usize = 250;

/// Returns the conversion webhook of the requested resource, if it has one.
pub(super) fn converter(ctx: &RequestContext) -> Option<&Converter> {
    ctx.endpoint.custom.as_ref()?.converter()
}

pub(super) fn caller<'a>(cache: &'a Cache, ctx: &'a RequestContext) -> Caller<'a> {
    Caller {
        cache,
        settings: &ctx.shared.webhooks,
    }
}

/// Returns a cache entry that can be presented in the requested version.
///
/// # Errors
/// The conversion webhook fails.
pub(super) async fn entry(
    cache: &Cache,
    ctx: &RequestContext,
    entry: Arc<Entry>,
) -> Result<Arc<Entry>> {
    let Some(converter) = converter(ctx) else {
        return Ok(entry);
    };
    let shape = ctx.endpoint.object_shape();
    match Box::pin(converter.entry(caller(cache, ctx), &shape, entry.clone())).await {
        Err(_) if is_for_metadata(ctx) => Ok(entry),
        outcome => outcome.map_err(|failure| unreadable(ctx, &entry.key, entry.revision, &failure)),
    }
}

/// Kubernetes converts while it decodes from storage, and so reports a failed conversion as a corrupt object.
fn unreadable(ctx: &RequestContext, key: &str, revision: i64, failure: &Status) -> Status {
    Status::internal(format!(
        "StorageError: corrupt object, Code: 7, Key: /{}/{key}, ResourceVersion: 0, AdditionalErrorMsg: object not \
         decodable revision={revision}: {}",
        ctx.endpoint.folder, failure.message
    ))
}

/// Converts an object from the version that it is stored in. It stays as it is if the conversion webhook fails.
pub(super) async fn object(cache: &Cache, ctx: &RequestContext, object: &mut Value) -> Result<()> {
    let Some(converter) = converter(ctx) else {
        return Ok(());
    };
    let version = ctx.endpoint.api_version();
    Box::pin(converter.convert(caller(cache, ctx), object, &version)).await
}

/// Converts entries until `limit` of them match the selector, and returns those. Selectors apply to the converted
/// objects, whose fields and labels may differ from the stored ones.
///
/// # Errors
/// The conversion webhook fails, or the list memory budget is exhausted.
pub(super) async fn matching(
    cache: &Cache,
    ctx: &RequestContext,
    converter: &Converter,
    selector: &Selector,
    mut candidates: Vec<Arc<Entry>>,
    limit: usize,
) -> Result<Vec<Arc<Entry>>> {
    candidates.retain(|entry| selector.matches_key(entry));
    let shape = ctx.endpoint.object_shape();
    let (mut held, mut bytes) = (ctx.shared.lists.held(), 0);
    let (mut matching, mut is_converting) = (Vec::new(), true);
    for stored in candidates.chunks(CHUNK) {
        let mut converted = stored.to_vec();
        if is_converting {
            match converter
                .entries(caller(cache, ctx), &shape, &mut converted)
                .await
            {
                Err(_) if is_for_metadata(ctx) => is_converting = false,
                outcome => outcome?,
            }
        }
        for (entry, stored) in converted.into_iter().zip(stored) {
            if matching.len() < limit && selector.matches(&entry) {
                bytes += if Arc::ptr_eq(&entry, stored) {
                    0
                } else {
                    entry.size()
                };
                matching.push(entry);
            }
        }
        held.grow_required(bytes)?;
        if matching.len() == limit {
            break;
        }
    }
    if let Some(last) = matching.last_mut() {
        *last = Arc::new(holding(last, held));
    }
    Ok(matching)
}

/// Converts the events of a watch of custom resources.
pub(super) struct EventConverter {
    shared: Arc<Shared>,
    endpoint: Arc<ServedResource>,
    is_for_metadata: bool,
}

impl EventConverter {
    /// Returns one for every custom resource: its CRD may get a webhook while the watch runs.
    pub(super) fn of(ctx: &RequestContext) -> Option<Self> {
        ctx.endpoint.custom.is_some().then(|| Self {
            shared: ctx.shared.clone(),
            endpoint: ctx.endpoint.clone(),
            is_for_metadata: is_for_metadata(ctx),
        })
    }

    /// Returns the events with their objects in the watched version, without those that cannot match.
    ///
    /// # Errors
    /// The conversion webhook fails.
    pub(super) async fn convert(
        &self,
        cache: &Cache,
        selector: &Selector,
        mut events: Vec<Arc<Event>>,
    ) -> Result<Vec<Arc<Event>>> {
        let (served, watched) = (self.shared.served(), &self.endpoint);
        let current = served.find(&watched.group, &watched.version, &watched.plural);
        let custom = current.unwrap_or(watched).custom.as_ref();
        let Some(converter) = custom.and_then(|custom| custom.converter()) else {
            return Ok(events);
        };
        events.retain(|event| selector.matches_key(&event.object));
        // Only a selector looks into the previous object.
        let needs_before = !selector.is_everything();
        let mut entries = Vec::new();
        for event in &events {
            entries.push(event.object.clone());
            entries.extend(event.before.clone().filter(|_| needs_before));
        }
        let caller = Caller {
            cache,
            settings: &self.shared.webhooks,
        };
        let shape = current.unwrap_or(watched).object_shape();
        match Box::pin(converter.entries(caller, &shape, &mut entries)).await {
            Err(_) if self.is_for_metadata => {}
            outcome => outcome?,
        }
        let mut entries = entries.into_iter();
        let converted = events.iter().map_while(|event| {
            let object = entries.next()?;
            let before = match &event.before {
                Some(_) if needs_before => entries.next(),
                before => before.clone(),
            };
            Some(Arc::new(event.with_objects(object, before)))
        });
        Ok(converted.collect())
    }
}

fn is_for_metadata(ctx: &RequestContext) -> bool {
    matches!(ctx.accepted.form, Form::Metadata(_))
}

/// Returns a copy of an entry that keeps a share of the budget for as long as it lives.
fn holding(entry: &Entry, held: Held) -> Entry {
    struct Owner {
        bytes: Bytes,
        _held: Held,
    }

    impl AsRef<[u8]> for Owner {
        fn as_ref(&self) -> &[u8] {
            &self.bytes
        }
    }

    let bare = entry.bare.clone();
    Entry {
        key: entry.key.clone(),
        version: entry.version.clone(),
        bare: bare.map(|bytes| Bytes::from_owner(Owner { bytes, _held: held })),
        labels: entry.labels.clone(),
        fields: entry.fields.clone(),
        ..*entry
    }
}
