//! The items of a list response in the requested form: whole objects, PartialObjectMetadata or Table rows.

use std::sync::Arc;

use api::columns::{Include, Options};
use serde_json::{Map, Value, json};

use super::Page;
use super::{can_copy_metadata, partial, table_options, tree, write_partial};
use crate::cache::{Decompressor, Entry, Object, View};
use crate::chain::media::Form;
use crate::fault::Result;
use crate::registry::ServedResource;
use crate::request_context::RequestContext;

/// Builds the items of one list, one at a time.
pub(super) struct Items {
    pub(super) endpoint: Arc<ServedResource>,
    shape: Shape,
    skips_managed_fields: bool,
}

enum Shape {
    Objects,
    Metadata(&'static str),
    Rows {
        options: Options,
        default: Option<String>,
    },
}

impl Items {
    pub(super) fn new(ctx: &RequestContext, page: &Page) -> Result<Self> {
        let endpoint = ctx.endpoint.clone();
        let shape = match ctx.accepted.form {
            Form::Plain => Shape::Objects,
            Form::Metadata(version) => Shape::Metadata(version),
            Form::Table(version) => {
                let options = table_options(ctx, version, true)?;
                let decode = |it: &Object| it.entry(&mut Decompressor::default()).tree().ok();
                let objects = page.items.iter().filter_map(decode);
                let default = endpoint.printer.default_of(objects, options);
                Shape::Rows { options, default }
            }
        };
        Ok(Self {
            endpoint,
            shape,
            skips_managed_fields: ctx.skips_managed_fields(),
        })
    }

    /// The list without items, and the field that they belong in.
    pub(super) fn empty_list(&self, metadata: Map<String, Value>) -> (Value, &'static str) {
        let (kind, version) = match &self.shape {
            Shape::Objects => (self.endpoint.list_kind(), self.endpoint.api_version()),
            Shape::Metadata(version) => (
                "PartialObjectMetadataList".to_owned(),
                format!("meta.k8s.io/{version}"),
            ),
            Shape::Rows { options, .. } => {
                let table = self.endpoint.printer.table(&[], &metadata.into(), *options);
                return (table, "rows");
            }
        };
        let list = json!({"kind": kind, "apiVersion": version, "metadata": metadata, "items": []});
        (list, "items")
    }

    /// What stands between two items in JSON. A line break saves Pintle's informers a scan for the end of each.
    pub(super) fn separator(&self) -> &'static [u8] {
        if self.skips_managed_fields {
            b",\n"
        } else {
            b","
        }
    }

    /// Appends an item's JSON if it can be assembled from cached bytes, without decoding the object.
    pub(super) fn copy_json(
        &self,
        object: &Object,
        decompressor: &mut Decompressor,
        out: &mut Vec<u8>,
    ) -> Option<()> {
        let endpoint = &self.endpoint;
        match &self.shape {
            Shape::Objects if endpoint.shows_bytes() => {
                // Built-in objects do not repeat their kind within a list, custom ones do.
                let head: &[u8] = match endpoint.custom {
                    Some(_) => &endpoint.head,
                    None => b"{",
                };
                match object.view() {
                    // Custom objects are never packed.
                    View::Packed(packed) if self.skips_managed_fields => {
                        packed.write_brief_json(decompressor, out);
                    }
                    _ => object.write_json(head, decompressor, out),
                }
            }
            Shape::Metadata(version) if can_copy_metadata(endpoint) => {
                write_partial(version, out, |out| object.write_metadata(decompressor, out));
            }
            Shape::Rows { options, .. } => {
                object.row()?.write(options.now, out);
                match options.include {
                    Include::None => out.extend_from_slice(b"null"),
                    Include::Object => object.write_json(&endpoint.head, decompressor, out),
                    Include::Metadata => {
                        let version = if options.beta { "v1beta1" } else { "v1" };
                        write_partial(version, out, |out| object.write_metadata(decompressor, out));
                    }
                }
                out.push(b'}');
            }
            _ => return None,
        }
        Some(())
    }

    pub(super) fn item(&self, entry: &Entry) -> Result<Value> {
        let mut object = tree(&self.endpoint, entry)?;
        Ok(match &self.shape {
            Shape::Objects => {
                // Built-in objects do not repeat their kind within a list, custom ones do.
                if let (None, Some(fields)) = (&self.endpoint.custom, object.as_object_mut()) {
                    fields.remove("apiVersion");
                    fields.remove("kind");
                }
                object
            }
            Shape::Metadata(version) => partial(&object, version),
            Shape::Rows { options, default } => {
                let printer = &self.endpoint.printer;
                printer.single_row(&object, default.as_deref(), *options)
            }
        })
    }
}
