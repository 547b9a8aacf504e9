//! `DenyServiceExternalIPs` admission plugin: rejects new entries in a Service's `externalIPs`.

use serde_json::Value;

use crate::admission::plugin::{Lookup, Plugin};
use crate::admission::request::{Operation, Request};
use crate::admission::unstructured;
use crate::fault::Result;

/// The plugin's name.
pub(crate) const NAME: &str = "DenyServiceExternalIPs";

/// The `DenyServiceExternalIPs` admission plugin.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct DenyServiceExternalIPs;

impl Plugin for DenyServiceExternalIPs {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, operation: Operation) -> bool {
        matches!(operation, Operation::Create | Operation::Update)
    }

    fn validate(
        &self,
        request: &Request<'_>,
        object: Option<&Value>,
        _: &dyn Lookup,
    ) -> Result<()> {
        let Some(service) = object.filter(|_| request.is_main_resource("", "services")) else {
            return Ok(());
        };
        let is_old = |ip: &Value| {
            let mut old = unstructured::items(&request.previous()["spec"]["externalIPs"]).iter();
            old.any(|found| found == ip)
        };
        if unstructured::items(&service["spec"]["externalIPs"])
            .iter()
            .all(is_old)
        {
            return Ok(());
        }
        let why = "Use of external IPs is denied by admission control";
        Err(request.forbidden(object, why))
    }
}
