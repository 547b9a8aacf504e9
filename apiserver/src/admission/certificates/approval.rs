//! `CertificateApproval` admission plugin: approving or denying a CSR requires the `approve` verb on its signer.

use api::status::text::quote;
use serde_json::Value;

use super::{GROUP, REQUESTS, may};
use crate::admission::plugin::{Lookup, Plugin};
use crate::admission::request::{Operation, Request};
use crate::admission::unstructured;
use crate::fault::Result;

/// The plugin's name.
pub(crate) const NAME: &str = "CertificateApproval";

/// The `CertificateApproval` admission plugin.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct CertificateApproval;

impl Plugin for CertificateApproval {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, operation: Operation) -> bool {
        operation == Operation::Update
    }

    fn validate(
        &self,
        request: &Request<'_>,
        object: Option<&Value>,
        _: &dyn Lookup,
    ) -> Result<()> {
        if request.subresource != "approval" || !request.is_of(GROUP, REQUESTS) {
            return Ok(());
        }
        let signer = unstructured::text(&request.previous()["spec"]["signerName"]);
        if may(request, "approve", signer) {
            return Ok(());
        }
        let why = format!(
            "user not permitted to approve requests with signerName {}",
            quote(signer)
        );
        Err(request.forbidden(object, why))
    }
}
