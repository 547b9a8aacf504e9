//! `AlwaysDeny` admission plugin: rejects every modification.

use serde_json::Value;

use crate::admission::plugin::{Lookup, Plugin};
use crate::admission::request::{Operation, Request};
use crate::fault::Result;

/// The plugin's name.
pub(crate) const NAME: &str = "AlwaysDeny";

const MESSAGE: &str = "admission control is denying all modifications";

/// The `AlwaysDeny` admission plugin.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct AlwaysDeny;

impl Plugin for AlwaysDeny {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, _: Operation) -> bool {
        true
    }

    fn admit(&self, request: &Request<'_>, object: &mut Value, _: &dyn Lookup) -> Result<()> {
        Err(request.forbidden(Some(object), MESSAGE))
    }

    fn validate(
        &self,
        request: &Request<'_>,
        object: Option<&Value>,
        _: &dyn Lookup,
    ) -> Result<()> {
        Err(request.forbidden(object, MESSAGE))
    }
}
