//! The objects that a list, a watch or the deletion of a collection selects.

use api::selector::{FieldSelector, LabelSelector};

use super::options::ListOptions;
use crate::cache::{Cache, Entry, FieldValue, Object, Snapshot, View, has_prefix};
use crate::fault::{Result, Status};
use crate::registry::BuiltIn;
use crate::request_context::RequestContext;

/// The namespace, label selector and field selector of a list or watch.
#[derive(Debug)]
pub(crate) struct Selector {
    pub(super) labels: LabelSelector,
    pub(super) fields: FieldSelector,
    /// The key prefix: the namespace and a slash, or nothing.
    pub(crate) prefix: String,
}

impl Selector {
    /// Parses the selectors of a collection request.
    ///
    /// # Errors
    /// A selector is malformed, or uses a field that the kind does not support.
    pub(crate) fn of(ctx: &RequestContext, options: &ListOptions) -> Result<Self> {
        let bad = |error: api::selector::SelectorError| Status::bad_request(error.to_string());
        let labels = LabelSelector::parse(&options.labels).map_err(bad)?;
        let mut fields =
            FieldSelector::parse(&options.fields, &ctx.endpoint.selectable).map_err(bad)?;
        check_version_fields(ctx, &options.fields)?;
        if !ctx.info.name.is_empty() {
            // A watch of one object by its path; it was authorized for that name only.
            if fields.is_empty() {
                let name = ctx.info.name.replace('\\', "\\\\");
                let name = name.replace(',', "\\,").replace('=', "\\=");
                let text = format!("metadata.name={name}");
                fields = FieldSelector::parse(&text, &ctx.endpoint.selectable).map_err(bad)?;
            } else if fields.exact("metadata.name") != Some(&*ctx.info.name) {
                return Err(Status::bad_request(
                    "fieldSelector metadata.name doesn't match requested name",
                ));
            }
        }
        let mut namespace = ctx.info.namespace.as_str();
        if namespace.is_empty() && ctx.endpoint.namespaced {
            namespace = fields.exact("metadata.namespace").unwrap_or_default();
        }
        let prefix = if namespace.is_empty() || !ctx.endpoint.namespaced {
            String::new()
        } else {
            format!("{namespace}/")
        };
        Ok(Self {
            labels,
            fields,
            prefix,
        })
    }

    /// Returns whether every object under the prefix matches.
    #[must_use]
    pub(crate) fn is_everything(&self) -> bool {
        self.labels.is_empty() && self.fields.is_empty()
    }

    /// Returns the only key that can match, if the selector fixes name and namespace.
    pub(super) fn only(&self, namespaced: bool) -> Option<String> {
        let name = self.fields.exact("metadata.name");
        let name =
            name.filter(|name| !matches!(*name, "" | "." | "..") && !name.contains(['/', '%']))?;
        match (namespaced, self.prefix.is_empty()) {
            (true, true) => None,
            _ => Some(format!("{}{name}", self.prefix)),
        }
    }

    /// Returns the node that a selector of pods requires.
    pub(super) fn node(&self, ctx: &RequestContext) -> Option<FieldValue> {
        let node = self.required(ctx, "spec.nodeName");
        node.filter(|it| ctx.endpoint.is(BuiltIn::Pod) && !it.value.is_empty())
    }

    /// Returns the field by which a watcher with this selector is indexed.
    pub(super) fn indexed_field(&self, ctx: &RequestContext) -> Option<FieldValue> {
        self.node(ctx)
            .or_else(|| self.required(ctx, "metadata.name"))
    }

    /// Returns a current snapshot with at least the matching objects, and the prefix of their keys.
    pub(super) fn candidates(&self, cache: &Cache, ctx: &RequestContext) -> (Snapshot, String) {
        let snapshot = match self.node(ctx) {
            Some(node) => cache.snapshot_where(&ctx.endpoint.folder, &node),
            None => cache.snapshot(&ctx.endpoint.folder),
        };
        let only = self.only(ctx.endpoint.namespaced);
        (snapshot, only.unwrap_or_else(|| self.prefix.clone()))
    }

    /// Returns the value that the selector requires of a field.
    pub(super) fn required(&self, ctx: &RequestContext, field: &str) -> Option<FieldValue> {
        Some(FieldValue {
            value: self.fields.exact(field)?.into(),
            position: ctx.endpoint.selectable.find(field).ok()?,
        })
    }

    /// Returns whether an object's namespace and name allow it to match.
    pub(super) fn matches_key(&self, entry: &Entry) -> bool {
        let name = self.fields.exact("metadata.name");
        has_prefix(&entry.key, &self.prefix) && name.is_none_or(|name| name == entry.name())
    }

    /// Returns whether an object matches. One that cannot be decoded does, unless its name rules it out: the client
    /// gets an error instead of a list that silently lacks it.
    #[must_use]
    pub(crate) fn matches(&self, entry: &Entry) -> bool {
        if entry.bare.is_err() {
            return self.matches_key(entry);
        }
        has_prefix(&entry.key, &self.prefix)
            && self.labels.matches(|key| entry.label(key))
            && self.fields.matches(&entry.fields)
    }

    /// As [`Selector::matches`], without unpacking the object.
    pub(super) fn matches_object(&self, object: &Object) -> bool {
        let packed = match object.view() {
            View::Entry(entry) => return self.matches(entry),
            View::Packed(packed) => packed,
        };
        has_prefix(object.key(), &self.prefix)
            && self.labels.matches(|key| packed.label(key))
            && (self.fields.is_empty() || self.fields.matches(&Vec::from_iter(packed.fields())))
    }
}

/// Checks that a custom resource's selectable fields are those of the requested version. The cache indexes all versions'.
fn check_version_fields(ctx: &RequestContext, selector: &str) -> Result<()> {
    let Some(custom) = &ctx.endpoint.custom else {
        return Ok(());
    };
    let declared = custom.declared["selectableFields"]
        .as_array()
        .map_or(&[][..], Vec::as_slice);
    for (field, ..) in api::selector::requirements(selector).unwrap_or_default() {
        let path = format!(".{field}");
        if !field.starts_with("metadata.") && !declared.iter().any(|it| it["jsonPath"] == path) {
            return Err(Status::bad_request(format!(
                "field label not supported: {field}"
            )));
        }
    }
    Ok(())
}
