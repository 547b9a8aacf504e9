//! Decodes the values that a list or watch reads from the store.

use std::borrow::Cow;
use std::sync::Arc;

use api::wire::envelope::MAGIC;
use memchr::memmem::Finder;

use crate::cache::{Cache, Entry};
use crate::registry::{BuiltIn, ServedResource};
use crate::request_context::RequestContext;
use crate::storage::{Stored, encoding};
use crate::verb::selector::Selector;

pub(in crate::verb) struct Decoder {
    pub(super) resource: Arc<ServedResource>,
    /// What the keys of the resource begin with.
    pub(super) resource_prefix: String,
    /// What the keys of the selected objects begin with.
    pub(in crate::verb) selected_prefix: String,
    /// Strings that the protobuf of each selected object contains.
    required: Vec<Finder<'static>>,
}

impl Decoder {
    pub(in crate::verb) fn new(cache: &Cache, ctx: &RequestContext, selector: &Selector) -> Self {
        let resource = ctx.endpoint.clone();
        let resource_prefix = format!("{}{}/", cache.prefix(), resource.folder);
        let only = selector.only(resource.namespaced);
        let scope = only.as_ref().unwrap_or(&selector.prefix);
        let mut required = Vec::new();
        // All selectable fields of an Event are strings without a default.
        if resource.is(BuiltIn::Event) {
            let labels = resource.selectable.labels();
            let values = labels.filter_map(|label| selector.fields.exact(label));
            required.extend(values.map(|value| Finder::new(value).into_owned()));
        }
        Self {
            selected_prefix: format!("{resource_prefix}{scope}"),
            resource,
            resource_prefix,
            required,
        }
    }

    /// Returns false only if the selector rejects the object. A search for one pod's Events thus decodes few others.
    pub(in crate::verb) fn may_match(&self, stored: &Stored) -> bool {
        let is_contained = |text: &Finder<'_>| text.find(&stored.value).is_some();
        !stored.value.starts_with(MAGIC) || self.required.iter().all(is_contained)
    }

    /// See [`Entry::key`].
    pub(super) fn relative_key<'a>(&self, stored: &'a Stored) -> Cow<'a, str> {
        let rest = stored.key.get(self.resource_prefix.len()..);
        String::from_utf8_lossy(rest.unwrap_or_default())
    }

    pub(in crate::verb) fn decode(&self, stored: &Stored) -> Entry {
        let object = encoding::decode_stored(&self.resource.folder, stored);
        let shape = self.resource.object_shape();
        let key = self.relative_key(stored);
        Entry::new(&key, stored.revision, object, &shape)
    }
}
