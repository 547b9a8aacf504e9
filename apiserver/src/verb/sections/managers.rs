//! The omitted parts of `managedFields`. The fields of a spec take as many bytes as the spec, and more time.

use api::unstructured::{at_mut, items};
use http::{Response, StatusCode};
use serde_json::{Map, Value};

use super::encoded::{Encoded, Version};
use crate::cache::Cache;
use crate::excerpt::{Item, Omitted};
use crate::fault::{Result, Status};
use crate::registry::BuiltIn;
use crate::request_context::RequestContext;
use crate::response;
use crate::serve::Body;
use crate::verb::admit::Admission;
use crate::verb::{managed_fields, store};

const ENTRIES: &str = "/metadata/managedFields";
/// With this many entries, field management may merge some of them.
const CROWDED: usize = 10;

/// Moves the omitted parts of the old entries to the places that those have in the new object.
pub(super) fn realign(omitted: &mut Omitted<'_>, old: &Value, new: &Value) -> Option<()> {
    let old_entries = items(&old["metadata"]["managedFields"]);
    // The manager of another version takes a conversion of the whole object.
    if old_entries
        .iter()
        .any(|it| it["apiVersion"] != old["apiVersion"])
    {
        return None;
    }
    let Some(Omitted::Items(parts)) = omitted.at(ENTRIES) else {
        return Some(());
    };
    if old_entries.len() >= CROWDED {
        return None;
    }
    let mut moved = Vec::new();
    for entry in items(&new["metadata"]["managedFields"]) {
        let is_same = |old| is_same_manager(old, entry);
        let position = old_entries.iter().position(is_same);
        if position != old_entries.iter().rposition(is_same) {
            return None;
        }
        moved.push(
            position
                .map(|it| std::mem::take(&mut parts[it]))
                .unwrap_or_default(),
        );
    }
    let left = std::mem::replace(parts, moved);
    left.iter()
        .all(|it| matches!(it.omitted, Omitted::Nothing))
        .then_some(())
}

fn is_same_manager(one: &Value, other: &Value) -> bool {
    ["manager", "operation", "subresource"]
        .iter()
        .all(|name| one[name] == other[name])
}

/// The JSON of `fieldsV1` in the only entry of a new pod, whose tree has an empty object there. Other objects
/// have all their fields in the tree.
#[derive(Default)]
pub(in crate::verb) struct FieldsText(Option<String>);

/// A new object, as it was stored.
pub(in crate::verb) enum Created {
    Whole(Value),
    Encoded(Version),
}

impl Created {
    pub(in crate::verb) fn into_tree(self, ctx: &RequestContext) -> Result<Value> {
        match self {
            Self::Whole(object) => Ok(object),
            Self::Encoded(version) => response::tree(&ctx.endpoint, &version.entry),
        }
    }

    pub(in crate::verb) fn respond(
        &self,
        cache: &Cache,
        ctx: &RequestContext,
    ) -> Result<Response<Body>> {
        match self {
            Self::Whole(object) => response::written(cache, ctx, 201, object),
            Self::Encoded(version) => version.respond(ctx, StatusCode::CREATED),
        }
    }
}

fn first_fields(pod: &mut Value) -> Option<&mut Value> {
    at_mut(pod, ENTRIES)?.get_mut(0)?.get_mut("fieldsV1")
}

impl FieldsText {
    /// Sets the `managedFields` of a new object, except those that it returns.
    pub(in crate::verb) fn track(ctx: &RequestContext, object: &mut Value) -> Result<Self> {
        let text = match (ctx.endpoint.built_in, ctx.shared.has_short_paths) {
            (Some(BuiltIn::Pod), true) => {
                managed_fields::with(ctx, None, |request| api::apply::create_pod(request, object))?
            }
            (Some(BuiltIn::Pod), false) => {
                super::count_fallback(ctx, "disabled");
                None
            }
            _ => None,
        };
        if text.is_none() {
            *object = managed_fields::written(ctx, None, object.take())?;
        }
        Ok(Self(text))
    }

    /// Moves the fields into the tree if anything may read them, such as a webhook.
    pub(in crate::verb) fn show_if_read(
        &mut self,
        ctx: &RequestContext,
        admission: &Admission<'_>,
        pod: &mut Value,
    ) -> Result<()> {
        if let Some(text) = self.0.take_if(|_| !super::is_allowed(ctx, admission))
            && let Some(place) = first_fields(pod)
        {
            *place = api::wire::json::parse(text.as_bytes()).map_err(Status::internal)?;
        }
        Ok(())
    }

    /// Stores the object with these fields. Debug builds take the `managedFields` to compare with from `original`.
    pub(in crate::verb) async fn create(
        &self,
        cache: &Cache,
        ctx: &RequestContext,
        relative_key: &str,
        mut pod: Value,
        original: &(dyn Fn() -> Result<Value> + Sync),
    ) -> Result<Created> {
        let Some(text) = &self.0 else {
            let creating = store::create(cache, ctx, relative_key, pod);
            return creating.await.map(Created::Whole);
        };
        // A retry has decoded the pod again, with all its fields.
        if let Some(place) = first_fields(&mut pod) {
            *place = Map::new().into();
        }
        let entry = Item {
            position: 0,
            omitted: Omitted::All(text).within("fieldsV1"),
        };
        let omitted = Omitted::Items(vec![entry])
            .within("managedFields")
            .within("metadata");
        let reference = cfg!(debug_assertions).then(|| pod.clone());
        let encoded = Encoded::new(ctx, pod, &omitted, None);
        let encoded = encoded.map_err(Status::internal)?;
        if let Some(mut whole) = reference {
            whole["metadata"]["managedFields"] = original()?["metadata"]["managedFields"].take();
            encoded.assert_same(ctx, whole);
        }
        let key = store::key(cache, ctx, relative_key);
        match encoded.write(cache, ctx, &key, None).await? {
            Some(version) => Ok(Created::Encoded(version)),
            None => {
                let creating = store::create(cache, ctx, relative_key, encoded.decode()?);
                Box::pin(creating).await.map(Created::Whole)
            }
        }
    }
}
