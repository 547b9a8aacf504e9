//! `AdmissionReview`, in `v1` and `v1beta1`: the request that a webhook gets, and the checks of its response.

use std::collections::BTreeMap;

use api::status::Status;
use api::status::text::quote;
use api::validate::name;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::Failure;
use crate::admission::dynamic::{Attributes, Versioned};
use crate::annotations;
use crate::webhook::WireStatus;
use crate::webhook_endpoint::{InvalidReview, Review};

const KIND: &str = "AdmissionReview";

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Envelope<'a> {
    kind: &'a str,
    api_version: String,
    request: Request<'a>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Request<'a> {
    uid: &'a str,
    #[serde(flatten)]
    attributes: &'a Value,
    object: &'a Value,
    old_object: &'a Value,
}

/// An `AdmissionResponse`. Any field may be null.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Response {
    uid: Option<String>,
    allowed: Option<bool>,
    status: Option<WireStatus>,
    /// In base64.
    patch: Option<String>,
    patch_type: Option<String>,
    audit_annotations: Option<BTreeMap<String, String>>,
    warnings: Option<Vec<String>>,
}

pub(super) fn encode(
    version: &str,
    uid: &str,
    attributes: &Value,
    objects: &Versioned<'_>,
) -> serde_json::Result<Bytes> {
    let envelope = Envelope {
        kind: KIND,
        api_version: format!("admission.k8s.io/{version}"),
        request: Request {
            uid,
            attributes,
            object: &objects.object,
            old_object: &objects.old,
        },
    };
    serde_json::to_vec(&envelope).map(Bytes::from)
}

/// Checks a response. `v1beta1` requires only that there is one.
pub(super) fn verify(
    mut review: Review<Response>,
    version: &str,
    uid: &str,
    is_mutating: bool,
) -> Result<Response, InvalidReview> {
    let mut response = review
        .response
        .take()
        .ok_or(InvalidReview::Field("webhook response was absent"))?;
    response.patch.take_if(|patch| patch.is_empty());
    if version == "v1beta1" {
        response.patch_type = None;
        response.patch.take_if(|_| !is_mutating);
        return Ok(response);
    }
    let found = response.uid.as_deref().unwrap_or_default();
    if found != uid {
        let (expected, found) = (uid.to_owned(), found.to_owned());
        return Err(InvalidReview::Uid { expected, found });
    }
    review.expect_kind("admission.k8s.io/v1", KIND)?;
    let why = match (is_mutating, &response.patch, response.patch_type.as_deref()) {
        (true, Some(_), None) => "webhook returned response.patch but not response.patchType",
        (true, None, Some(_)) => "webhook returned response.patchType but not response.patch",
        (true, _, Some("")) => "webhook returned invalid response.patchType of \"\"",
        (false, Some(_), _) => "validating webhook may not return response.patch",
        (false, _, Some(_)) => "validating webhook may not return response.patchType",
        _ => return Ok(response),
    };
    Err(InvalidReview::Field(why))
}

impl Response {
    /// Passes on the warnings and audit annotations, and returns the JSON patch if the request is allowed.
    pub(super) fn accept(
        self,
        hook: &str,
        attributes: &Attributes<'_>,
    ) -> Result<Vec<u8>, Failure> {
        // Go's decoder skips line breaks, which `base64(1)` puts in.
        let patch = self.patch.unwrap_or_default().replace(['\r', '\n'], "");
        let patch = BASE64_STANDARD.decode(patch).map_err(|_| {
            Failure::call(
                "failed to call webhook: illegal base64 data in response.patch".to_owned(),
            )
        })?;
        if annotations::is_collecting() {
            for (key, value) in self.audit_annotations.unwrap_or_default() {
                let key = format!("{hook}/{key}");
                if name::qualified(&key).is_empty() {
                    annotations::add(&key, || value);
                }
            }
        }
        for warning in limited(self.warnings.unwrap_or_default()) {
            attributes.warn(warning);
        }
        if self.allowed != Some(true) {
            return Err(Failure::Denied(denial(
                hook,
                self.status.unwrap_or_default(),
            )));
        }
        match self.patch_type.as_deref() {
            None | Some("JSONPatch") => Ok(patch),
            Some(other) => Err(Failure::call(format!(
                "unsupported patch type {}",
                quote(other)
            ))),
        }
    }
}

fn denial(hook: &str, mut sent: WireStatus) -> Status {
    let denied = format!("admission webhook {} denied the request", quote(hook));
    let mut explanations = [sent.message.take(), sent.reason.clone()]
        .into_iter()
        .flatten();
    let message = match explanations.find(|text| !text.is_empty()) {
        Some(explanation) => format!("{denied}: {explanation}"),
        None => format!("{denied} without explanation"),
    };
    let status = sent.into_failure();
    Status {
        code: status.code.max(400),
        message,
        ..status
    }
}

/// Drops the warnings that are not valid in a header, and bounds the size of the rest.
fn limited(mut warnings: Vec<String>) -> Vec<String> {
    warnings.retain(|warning| !warning.is_empty() && !warning.contains(char::is_control));
    crate::chain::warnings::limited(warnings)
}
