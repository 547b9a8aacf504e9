//! Validation of a CRD's `spec.conversion`. Errors have the paths of Kubernetes' internal type.

use serde_json::Value;

use crate::pem;
use crate::status::field::{Error, Path};
use crate::unstructured::{items, text};
use crate::validate::admission::webhook;

pub(super) fn check(new: &Value, old: Option<&Value>, path: &Path<'_>, errors: &mut Vec<Error>) {
    let conversion = &new["spec"]["conversion"];
    if conversion.is_null() {
        return;
    }
    let (strategy, at) = (text(&conversion["strategy"]), path.child("strategy"));
    if strategy != "None" && new["spec"]["preserveUnknownFields"] == true {
        let detail = "must be None if spec.preserveUnknownFields is true";
        errors.push(Error::invalid(&at, strategy, detail));
    }
    match strategy {
        "" => errors.push(Error::required(&at, "")),
        "None" | "Webhook" => {}
        other => errors.push(Error::not_supported(&at, other, ["None", "Webhook"])),
    }
    let config = &conversion["webhook"]["clientConfig"];
    let versions = &conversion["webhook"]["conversionReviewVersions"];
    let config_path = path.child("webhookClientConfig");
    let versions_path = path.child("conversionReviewVersions");
    if strategy != "Webhook" {
        let unused = "should not be set when strategy is not set to Webhook";
        if !config.is_null() {
            errors.push(Error::forbidden(&config_path, unused));
        }
        if !items(versions).is_empty() {
            errors.push(Error::forbidden(&versions_path, unused));
        }
        return;
    }
    if config.is_null() {
        let detail = "required when strategy is set to Webhook";
        errors.push(Error::required(&config_path, detail));
    } else {
        webhook::client(config, &config_path, errors);
        // Charts install a placeholder that an injector replaces, so only a working CRD is kept from breaking.
        if old.is_some_and(|old| super::is_established(old) && has_valid_ca(old))
            && !has_valid_ca(new)
        {
            let detail = "unable to load root certificates: unable to parse bytes as PEM block";
            errors.push(Error::invalid(
                &config_path.child("caBundle"),
                config["caBundle"].clone(),
                detail,
            ));
        }
    }
    if items(versions).is_empty() {
        errors.push(Error::required(&versions_path, ""));
    } else {
        let had_unknown = old.is_some_and(|old| {
            webhook::has_only_unknown(
                &old["spec"]["conversion"]["webhook"]["conversionReviewVersions"],
            )
        });
        webhook::versions(versions, had_unknown, &versions_path, errors);
    }
}

/// Whether a CRD's `caBundle` is empty or has a PEM block of a certificate. The certificate is not parsed.
pub(in crate::crd) fn has_valid_ca(definition: &Value) -> bool {
    let encoded = text(&definition["spec"]["conversion"]["webhook"]["clientConfig"]["caBundle"]);
    let blocks = pem::blocks_of_bytes(encoded);
    encoded.is_empty() || blocks.iter().any(|block| block.label == pem::CERTIFICATE)
}
