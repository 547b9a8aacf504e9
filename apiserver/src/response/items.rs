//! The items of a list response in the requested form: whole objects, PartialObjectMetadata or Table rows.

use std::sync::Arc;

use api::columns::Options;
use serde_json::{Map, Value, json};

use super::Listed;
use super::{partial, table_options, tree};
use crate::cache::Entry;
use crate::chain::media::Form;
use crate::fault::Result;
use crate::registry::ServedResource;
use crate::request_context::RequestContext;

/// Makes the items of one list, one at a time.
pub(super) struct Items {
    pub(super) endpoint: Arc<ServedResource>,
    shape: Shape,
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
    pub(super) fn new(ctx: &RequestContext, listed: &Listed) -> Result<Self> {
        let endpoint = ctx.endpoint.clone();
        let shape = match ctx.accepted.form {
            Form::Plain => Shape::Objects,
            Form::Metadata(version) => Shape::Metadata(version),
            Form::Table(version) => {
                let options = table_options(ctx, version, true)?;
                let objects = listed.items.iter().filter_map(|entry| entry.tree().ok());
                let default = endpoint.printer.default_of(objects, options);
                Shape::Rows { options, default }
            }
        };
        Ok(Self { endpoint, shape })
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
